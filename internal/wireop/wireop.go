// Package wireop is the table of the operations that a request can name in its second byte. It has each
// operation's number, and what both clients and nodes must know about it. Who may send an operation, and
// with which right, is in the node's own table (internal/node/operations.go).
//
// Released programs depend on the numbers, so none is ever changed or used again.
package wireop

// The numbers are untyped, since package protocol, which has their type, imports this package.
const (
	Encrypt = 1
	Decrypt = 2
	Rotate  = 3
	Open    = 4

	ComputeKey   = 5
	ComputeBegin = 6
	ComputePut   = 7
	ComputePart  = 8
	ComputeEnd   = 9
	// 10 is retired.

	Certificates   = 16
	Status         = 17
	Show           = 18
	Receipt        = 19
	Capabilities   = 20
	Report         = 21
	NodeList       = 22
	RotationPeriod = 23
	Rights         = 24
	DailyLimit     = 25
	RequiredChecks = 26
	Review         = 27
	Create         = 28
	PatternRights  = 29
	CompareKeys    = 31

	Exchange         = 32
	Reveal           = 33
	LiveCertificates = 34
	Repair           = 35
	Counts           = 36
	Start            = 37
	Usage            = 38
	Dependence       = 39
	Census           = 40
	Settled          = 41
	CompareClients   = 47
	AccessFile       = 48
	CompareTerms     = 49
)

// FirstOfMembers is the lowest of the numbers that are reserved for requests between members.
const FirstOfMembers = Exchange

// A Lane says in which of a node's queues a request waits (docs/spec/overload.md).
type Lane uint8

// The lanes.
const (
	LaneOrdinary Lane = iota
	LaneByItems       // that of batches if the request has many items, and else the ordinary one
	LaneQuery         // that of queries, unless the request is large
)

// A Row describes an operation. The zero Row, which is that of an unknown number, has no privilege:
// it waits in the ordinary lane, and counts as using keys.
type Row struct {
	Name string // as in docs/reference/operations.md; empty for an unknown number
	Lane Lane

	// Keyless is set if a member responds whichever epoch it holds. Any other operation uses the keys of
	// the epoch that it names, itself or as a step of a job. Once a quorum has served such an operation,
	// a client never goes back to an earlier epoch.
	Keyless bool
}

// rows is indexed by number, so two operations with the same number do not compile.
var rows = [256]Row{
	Encrypt: {Name: "encrypt", Lane: LaneByItems},
	Decrypt: {Name: "decrypt", Lane: LaneByItems},
	Rotate:  {Name: "rotate", Lane: LaneByItems},
	Open:    {Name: "open", Lane: LaneByItems},

	ComputeKey:   {Name: "compute-key"},
	ComputeBegin: {Name: "compute-begin"},
	ComputePut:   {Name: "compute-put"},
	ComputePart:  {Name: "compute-part"},
	ComputeEnd:   {Name: "compute-end"},

	Certificates:   {Name: "certificates", Keyless: true, Lane: LaneQuery},
	Status:         {Name: "status", Keyless: true, Lane: LaneQuery},
	Show:           {Name: "show a certificate", Keyless: true},
	Receipt:        {Name: "receipt", Keyless: true},
	Capabilities:   {Name: "capabilities", Keyless: true, Lane: LaneQuery},
	Report:         {Name: "report", Keyless: true},
	NodeList:       {Name: "node list", Keyless: true, Lane: LaneQuery},
	RotationPeriod: {Name: "rotation period", Keyless: true, Lane: LaneQuery},
	Rights:         {Name: "rights", Keyless: true, Lane: LaneQuery},
	DailyLimit:     {Name: "daily limit", Keyless: true, Lane: LaneQuery},
	RequiredChecks: {Name: "required checks", Keyless: true, Lane: LaneQuery},
	Review:         {Name: "review a deletion", Keyless: true},
	Create:         {Name: "create", Keyless: true},
	PatternRights:  {Name: "rights under a pattern", Keyless: true, Lane: LaneQuery},
	CompareKeys:    {Name: "compare keys", Keyless: true, Lane: LaneQuery},

	// Ceremonies and repairs move key material, but serve no client under an epoch.
	Exchange:         {Name: "exchange statements", Keyless: true},
	Reveal:           {Name: "reveal", Keyless: true},
	LiveCertificates: {Name: "live certificates", Keyless: true},
	Repair:           {Name: "repair", Keyless: true},
	Counts:           {Name: "decryption counts", Keyless: true},
	Start:            {Name: "start", Keyless: true},
	Usage:            {Name: "usage", Keyless: true},
	Dependence:       {Name: "dependence", Keyless: true},
	Census:           {Name: "census of archives", Keyless: true},
	Settled:          {Name: "settled certificates", Keyless: true},
	CompareClients:   {Name: "compare clients", Keyless: true},
	AccessFile:       {Name: "access file", Keyless: true},
	CompareTerms:     {Name: "compare terms", Keyless: true},
}

// Of returns the row of a number.
func Of[Op ~uint8](op Op) Row { return rows[uint8(op)] }
