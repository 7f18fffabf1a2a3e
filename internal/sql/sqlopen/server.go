package sqlopen

import (
	"slices"
	"strings"

	"github.com/tae/tae/internal/base/lazyregexp"
)

// plainURL captures the hosts and the parameters of a server's URL. It does not match
// where parsers disagree about the host, as with a second @.
var plainURL = lazyregexp.New(`^[a-z]+://(?:[^@/?#]*@)?([^@/?#]*)(?:/[^@?#]*)?(?:\?([^@#]*))?$`)

// sessionParameters affect neither where a connection goes nor how it is protected.
var sessionParameters = []string{"", "user", "password", "dbname", "application_name", "connect_timeout"}

// SameServer reports whether two locations name the same kind of server, hosts and ports
// with the same parameters, such as sslmode. Role and database may differ. It compares text,
// because the driver's parser already reads the files that an untrusted URL names.
func SameServer(a, b string) bool {
	server := serverOf(a)
	return server != "" && server == serverOf(b)
}

func serverOf(location string) string {
	address, err := resolve(location)
	if err != nil || !isPostgres(address) && !isMySQL(address) {
		return ""
	}
	parts := plainURL().FindStringSubmatch(address)
	if parts == nil || strings.Contains(address, "%00") { // NUL separates startup parameters
		return address // equal only to itself
	}
	parameters := slices.DeleteFunc(strings.Split(parts[2], "&"), func(parameter string) bool {
		name, _, _ := strings.Cut(parameter, "=")
		return slices.Contains(sessionParameters, name)
	})
	if isMySQL(address) {
		parts[1] += "/mysql"
	}
	return parts[1] + "?" + strings.Join(parameters, "&")
}

// File returns the absolute path of a SQLite database, or "" for a server.
func File(location string) (string, error) {
	address, err := resolve(location)
	if err != nil || !strings.HasPrefix(address, "sqlite:") {
		return "", err
	}
	return sqlitePath(address)
}
