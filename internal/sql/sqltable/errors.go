package sqltable

import (
	"database/sql/driver"
	"errors"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/tae/tae/internal/base/ctxio"
	"github.com/tae/tae/internal/base/lazyregexp"
)

// Errors of MySQL and MariaDB that their SQLSTATE does not tell apart.
const (
	mysqlDiskFull     = 1021
	mysqlShutdown     = 1053
	mysqlTableFull    = 1114
	mysqlDenied       = 1142
	mysqlColumnDenied = 1143
	mysqlNoTable      = 1146
	mysqlLockTimeout  = 1205
	mysqlNoPrivilege  = 1227
	mysqlReadOnly     = 1290
	mysqlKilled       = 1927
	mysqlNoWait       = 3572
)

// mysqlError matches the text of the driver's error, which has no methods for its codes.
var mysqlError = lazyregexp.New(`^Error (\d+) \((\w{5})\): `)

func mysqlCodes(err error) (number int, state string) {
	for ; err != nil; err = errors.Unwrap(err) {
		if codes := mysqlError().FindStringSubmatch(err.Error()); codes != nil {
			number, _ = strconv.Atoi(codes[1])
			return number, codes[2]
		}
	}
	return 0, ""
}

func mysqlNumber(err error) int {
	number, _ := mysqlCodes(err)
	return number
}

func isMySQL(err error, numbers ...int) bool { return slices.Contains(numbers, mysqlNumber(err)) }

// State returns the SQLSTATE code of a server's error, or "".
func State(err error) string {
	var coded interface{ SQLState() string }
	if errors.As(err, &coded) {
		return coded.SQLState()
	}
	_, state := mysqlCodes(err)
	return state
}

// Transient reports whether err is a timeout, a lost connection, a server that is restarting
// or out of connections, a serialization failure, a deadlock, or a locked SQLite file.
func Transient(err error) bool {
	if err == nil {
		return false
	}
	if state := State(err); state != "" { // PgBouncer reports every failure as 08P01
		return strings.HasPrefix(state, "080") || isMySQL(err, mysqlShutdown, mysqlKilled) ||
			slices.Contains([]string{"08P01", "57P01", "57P02", "57P03", "53300", "40001", "40P01"}, state)
	}
	var network net.Error
	var connection interface{ SafeToRetry() bool } // pgx gives this method to connection errors
	return errors.As(err, &network) || errors.As(err, &connection) || errors.Is(err, ErrTimeout) ||
		errors.Is(err, driver.ErrBadConn) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, ctxio.ErrCutOff) ||
		mentions(err, "database is locked", "invalid connection", "Too many connections")
}

// mentions recognizes the errors that have no code or no type that drivers share.
func mentions(err error, phrases ...string) bool {
	return slices.ContainsFunc(phrases, func(phrase string) bool { return strings.Contains(err.Error(), phrase) })
}

// Denied reports whether the role lacks a privilege.
func Denied(err error) bool {
	return State(err) == "42501" || isMySQL(err, mysqlDenied, mysqlColumnDenied, mysqlNoPrivilege)
}

// Locked reports whether another transaction holds a lock that a statement needed.
func Locked(err error) bool {
	return State(err) == "55P03" || isMySQL(err, mysqlLockTimeout, mysqlNoWait)
}

// TooLong reports whether a value does not fit its column.
func TooLong(err error) bool { return State(err) == "22001" }

// AffectsAllRows reports whether updates of other rows would fail with the same error.
func AffectsAllRows(err error) bool {
	if Transient(err) || isMySQL(err, mysqlReadOnly, mysqlDiskFull, mysqlTableFull) {
		return true
	}
	if state := State(err); len(state) > 2 {
		// Read-only server, authentication, missing database, privileges or schema, resources.
		return slices.Contains([]string{"25", "28", "3D", "42", "53"}, state[:2])
	}
	return mentions(err, "readonly database", "disk is full")
}
