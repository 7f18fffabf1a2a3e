package config

// A Document is a YAML file whose structure another package defines.
type Document interface {
	// FormatVersion returns the value of its version key.
	FormatVersion() int
	// Check validates it. resolve returns the path that a path in the file stands for.
	Check(resolve func(path string) (string, error)) error
}

// LoadDocument fills d, a pointer to a struct, by the rules and limits of all configuration files.
func LoadDocument(file string, d Document) error {
	if err := load(file, d); err != nil {
		return err
	}
	if err := checkVersion(file, d.FormatVersion()); err != nil {
		return err
	}
	if err := d.Check(func(path string) (string, error) { return resolve(file, path) }); err != nil {
		return fail(file, "%v", err)
	}
	return nil
}
