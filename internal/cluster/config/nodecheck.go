package config

import "go.yaml.in/yaml/v3"

// CheckSave returns the error with which LoadNode would refuse what Save writes to file. It writes nothing.
func (n *Node) CheckSave(file string) error {
	text, err := yaml.Marshal(n)
	if err != nil {
		return err
	}
	saved := new(Node)
	if err := (&decoder{present: map[string]bool{}}).parse(text, saved); err != nil {
		return fail(file, "%v", err)
	}
	for _, l := range leaves(saved) {
		if !l.path {
			continue
		}
		if _, err := resolve(file, l.value.String()); err != nil {
			return fail(file, "%s: %v", l.name, err)
		}
	}
	return saved.check(file)
}
