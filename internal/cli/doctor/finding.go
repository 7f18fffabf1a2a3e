package doctor

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/node/admin"
)

// A Finding is the result of one check.
type Finding struct {
	Level Level
	Check string
	Text  string
	// Remedies are all that can be done about it. The text, the JSON and the console derive from them.
	Remedies []Remedy
	// Keyset is set if the finding concerns only that one, so that the same finding for many is printed once.
	Keyset string
	// Fault is set with Keyset, so that the console shows one card for all keysets that share it.
	Fault Fault
	// Due is set if the finding is about a wait that ends then, and erases keys.
	Due time.Time

	// shared, if set, is what Print shows for a group of keysets. It leaves out what differs among them.
	shared *Finding
}

// A Remedy has a label, and says who runs what. One without commands is advice in words.
type Remedy struct {
	admin.Remedy
	// Script is for steps that do not all run on nodes. It has this operator's lines, with comments that say where.
	Script []string

	summary   bool     // see sumUp
	local     bool     // it is one command on this node
	requested bool     // it only completes a repair that is under way
	takingAll []string // the keyset commands that it advises with --all if many keysets have the finding
}

// inWords returns advice without commands, or nothing for an empty text.
func inWords(advice string) []Remedy {
	if advice == "" {
		return nil
	}
	return []Remedy{{Remedy: admin.Remedy{Advice: advice}}}
}

// sumUp puts a remedy before the others, which Print shows in their place.
func (f *Finding) sumUp(advice string, script []string) {
	summary := Remedy{Remedy: admin.Remedy{Advice: advice}, Script: script, summary: true}
	f.Remedies = slices.Insert(f.Remedies, 0, summary)
}

func (f Finding) hasSummary() bool { return len(f.Remedies) > 0 && f.Remedies[0].summary }

// Advice returns the first remedy in words, with its command if that is a single one on this node.
func (f Finding) Advice() string {
	if len(f.Remedies) == 0 {
		return ""
	}
	first := f.Remedies[0]
	if first.local {
		return first.Advice + ": " + first.Commands[0].Line
	}
	return first.Advice
}

// Describe returns the text and, after a separator, the advice. Each command is on a further line.
func (f Finding) Describe(separator string) string {
	text := f.Text
	if advice := f.Advice(); advice != "" {
		text += separator + advice
	}
	text = oneLine(text)
	for _, line := range f.lines() {
		text += "\n        " + oneLine(line)
	}
	return text
}

// lines returns what is printed below a finding: the script, or else the remedies whose command the advice does not quote.
func (f Finding) lines() (lines []string) {
	if f.hasSummary() || len(f.Remedies) > 0 && len(f.Remedies[0].Script) > 0 {
		return f.Remedies[0].Script
	}
	advice := f.Advice()
	for _, remedy := range f.Remedies {
		quoted := len(remedy.Commands) == 1 && strings.Contains(advice, remedy.Commands[0].Line)
		if quoted || len(remedy.Commands) == 0 {
			continue
		}
		if !strings.Contains(advice, remedy.Advice) {
			lines = append(lines, "# "+remedy.Advice)
		}
		for _, c := range remedy.Commands {
			lines = append(lines, c.Who()+": "+c.Line)
		}
	}
	return lines
}

// ForMany returns a text about the finding with the commands for many keysets.
func (f Finding) ForMany(text string) string {
	for _, remedy := range f.Remedies {
		for _, verb := range remedy.takingAll {
			text = strings.ReplaceAll(text, "keyset "+verb+" "+f.Keyset, "keyset "+verb+" --all")
		}
	}
	return text
}

func (f Finding) awaitsRepair() bool {
	return slices.ContainsFunc(f.Remedies, func(remedy Remedy) bool { return remedy.requested })
}

// A JSONReport is what a Report looks like in JSON.
type JSONReport struct {
	Schema   int           `json:"schema_version"`
	Findings []JSONFinding `json:"findings"`
}

// A JSONFinding is what a Finding looks like in JSON.
type JSONFinding struct {
	Level    Level          `json:"level"`
	Check    string         `json:"check"`
	Text     string         `json:"text"`
	Remedy   string         `json:"remedy,omitempty"`
	Remedies []admin.Remedy `json:"remedies,omitempty"` // those with an effect
	Commands []string       `json:"commands,omitempty"` // the script
}

// JSON derives the fields of the JSON output.
func (f Finding) JSON() JSONFinding {
	out := JSONFinding{Level: f.Level, Check: f.Check, Text: f.Text, Remedy: f.Advice()}
	for _, remedy := range f.Remedies {
		out.Commands = append(out.Commands, remedy.Script...)
		if remedy.Effect != "" {
			out.Remedies = append(out.Remedies, remedy.Remedy)
		}
	}
	if f.hasSummary() { // which only names the other members' commands
		out.Remedy = spellOut(f.Remedies[1:])
	}
	return out
}

// spellOut puts remedies on one line, with the commands of all members. It leaves out the pass that is only a placeholder.
func spellOut(remedies []Remedy) string {
	var texts []string
	for _, remedy := range remedies {
		text := remedy.Advice
		for _, c := range remedy.Commands {
			if c != anyPass {
				text += ", " + c.Who() + ": `" + c.Line + "`"
			}
		}
		texts = append(texts, text)
	}
	return strings.Join(texts, "; ")
}

// MarshalJSON writes the JSONFinding.
func (f Finding) MarshalJSON() ([]byte, error) { return json.Marshal(f.JSON()) }
