package bulk

import (
	"maps"
	"slices"
)

// Families divides names by their family. The result is sorted, and has no name twice.
func Families(names []string) (families [][]string) {
	members := map[string][]string{}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		members[family(name)] = append(members[family(name)], name)
	}
	for _, key := range slices.Sorted(maps.Keys(members)) {
		families = append(families, members[key])
	}
	return families
}

// Pattern returns the pattern of a name's family, such as tenant-* for tenant-17, or "" if the name is the
// family's word alone or has none. It covers the names of the family that continue in the same way.
func Pattern(name string) string {
	word := family(name)
	switch {
	case word == "" || word == name:
		return ""
	case name[len(word)] >= '0' && name[len(word)] <= '9':
		return word + "[0-9]*"
	}
	return name[:len(word)+1] + "*"
}
