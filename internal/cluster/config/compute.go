package config

import (
	"encoding/hex"
	"errors"
	"fmt"
)

// ComputeRights list the datasets that a client may supply and the formulas that it may run.
type ComputeRights struct {
	Write []Hash `yaml:"write,flow,omitempty"`
	Run   []Hash `yaml:"run,flow,omitempty"`
}

// A Hash identifies a dataset or a formula.
type Hash [32]byte

func (h Hash) String() string { return hex.EncodeToString(h[:]) }

// MarshalText returns 64 hexadecimal digits.
func (h Hash) MarshalText() ([]byte, error) { return []byte(h.String()), nil }

// UnmarshalText reads 64 hexadecimal digits.
func (h *Hash) UnmarshalText(text []byte) error {
	b, err := hex.DecodeString(string(text))
	if err != nil || len(b) != len(h) {
		return errors.New("expected 64 hexadecimal digits, as `tae-client compute check` prints them")
	}
	*h = Hash(b)
	return nil
}

// A Dataset is a dataset file as written. Package plan checks its meaning.
type Dataset struct {
	Version int    `yaml:"version"` // optional
	Keyset  string `yaml:"keyset"`
	MinRows int    `yaml:"min_rows"`
	MaxRows int    `yaml:"max_rows"` // optional
	Tables  []struct {
		Name    string    `yaml:"name"`
		Source  PublicKey `yaml:"source"`
		Columns []string  `yaml:"columns"`
	} `yaml:"tables"`
}

// ParseDataset decodes the UTF-8 text of a dataset file.
func ParseDataset(text []byte) (*Dataset, error) {
	d := &Dataset{Version: 1}
	reader := new(decoder)
	if err := reader.parse(text, d); err != nil {
		return nil, fmt.Errorf("%w%s", err, pasteHint(text))
	}
	reader.publish("the dataset file", text)
	if d.Version != 1 {
		return nil, fmt.Errorf("version: %d is not supported; this program reads version 1", d.Version)
	}
	return d, nil
}
