package sqlopen

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/go-sql-driver/mysql"

	"github.com/tae/tae/internal/base/lazyregexp"
	"github.com/tae/tae/internal/base/textfile"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cluster/config"
)

func isMySQL(address string) bool {
	return strings.HasPrefix(address, "mysql://") || strings.HasPrefix(address, "mariadb://")
}

func openMySQL(ctx context.Context, address string) (*sql.DB, error) {
	settings, err := mysqlConfig(address)
	if err != nil {
		return nil, err
	}
	settings.DialFunc = new(dialer).dial
	connector, err := mysql.NewConnector(settings)
	if err != nil {
		return nil, exit.With(exit.Usage, err)
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	db := sql.OpenDB(connector)
	if err := db.PingContext(ctx); err != nil {
		if db.Close(); errors.Is(err, mysql.ErrCleartextPassword) {
			err = errors.New("the account's plugin takes the password in clear text, which only a verified server gets; set ssl-mode=VERIFY_IDENTITY or VERIFY_CA")
		}
		return nil, exit.With(exit.Input, fmt.Errorf("connecting to %s: %w", settings.Addr, err))
	}
	return db, nil
}

// The driver's own parameters are not passed on: it runs unknown ones as SQL.
var mysqlParameters = []string{"ssl-mode", "ssl-ca", "ssl-cert", "ssl-key", "socket", "time_zone", "charset"}

// sqlMode is the server's without the modes that change the syntax, alter values as they are
// read, or reject dates that are already stored. Triggers keep the mode of their creation.
const sqlMode = "concat_ws(',', 'ALLOW_INVALID_DATES', regexp_replace(@@sql_mode, " +
	"'ORACLE|EMPTY_STRING_IS_NULL|PAD_CHAR_TO_FULL_LENGTH|NO_ZERO_DATE|NO_ZERO_IN_DATE|TRADITIONAL', 'ALLOW_INVALID_DATES'))"

var utcOffset = lazyregexp.New(`^[+-]\d\d:\d\d$`)

func mysqlConfig(address string) (*mysql.Config, error) {
	const invalid = "invalid MySQL URL; write mysql://USER@HOST:PORT/DATABASE, and percent-encode special characters in the password"
	u, err := url.Parse(address)
	if err != nil || ambiguous(address) || len(u.Path) < 2 || u.Fragment != "" {
		return nil, usage(invalid)
	}
	parameters, err := url.ParseQuery(strings.ReplaceAll(u.RawQuery, "+", "%2B"))
	if err != nil {
		return nil, usage(invalid)
	}
	for name, values := range parameters {
		if !slices.Contains(mysqlParameters, name) || len(values) > 1 {
			return nil, usage("parameter %q of the MySQL URL is unknown or repeated; known are %s", name, strings.Join(mysqlParameters, ", "))
		}
	}
	c, host := mysql.NewConfig(), cmp.Or(u.Hostname(), "localhost")
	password, _ := u.User.Password()
	c.User, c.Passwd, c.DBName = u.User.Username(), cmp.Or(password, os.Getenv("MYSQL_PWD")), u.Path[1:]
	c.Net, c.Addr = "tcp", net.JoinHostPort(host, cmp.Or(u.Port(), "3306"))
	if parameters.Has("socket") {
		c.Net, c.Addr = "unix", parameters.Get("socket")
	}
	c.Timeout, c.Logger, c.MaxAllowedPacket = connectTimeout, new(mysql.NopLogger), 0 // 0 asks the server
	// A server's defaults could hide rows, or keep showing an old snapshot.
	c.Params = map[string]string{"sql_select_limit": "18446744073709551615", "autocommit": "1", "innodb_lock_wait_timeout": "5", "sql_mode": sqlMode}
	if zone := parameters.Get("time_zone"); utcOffset().MatchString(zone) {
		c.Params["time_zone"] = "'" + zone + "'"
	} else if zone != "" {
		return nil, usage("time_zone must be an offset such as +00:00")
	}
	// Applications' URLs often name a charset. This one covers all others.
	if err := c.Apply(mysql.Charset("utf8mb4", "")); err != nil {
		return nil, err
	}
	return c, configureTLS(c, host, parameters)
}

func configureTLS(c *mysql.Config, host string, parameters url.Values) error {
	mode := "PREFERRED"
	if parameters.Has("ssl-ca") {
		mode = "VERIFY_IDENTITY"
	}
	switch mode = strings.ToUpper(cmp.Or(parameters.Get("ssl-mode"), mode)); {
	case mode == "VERIFY_IDENTITY":
		c.TLS, c.AllowCleartextPasswords = &tls.Config{ServerName: host}, true
	case mode == "VERIFY_CA" && !parameters.Has("ssl-ca"): // anybody can get a certificate from a public CA
		return usage("ssl-mode=VERIFY_CA requires ssl-ca")
	case mode == "VERIFY_CA":
		c.TLS, c.AllowCleartextPasswords = &tls.Config{ServerName: host, InsecureSkipVerify: true}, true
		c.TLS.VerifyConnection = func(s tls.ConnectionState) error { return verifyChain(s.PeerCertificates, c.TLS.RootCAs) }
	case parameters.Has("ssl-ca"):
		return usage("ssl-ca requires ssl-mode=VERIFY_CA or VERIFY_IDENTITY")
	case mode == "PREFERRED" || mode == "REQUIRED":
		c.TLS, c.AllowFallbackToPlaintext = &tls.Config{ServerName: host, InsecureSkipVerify: true}, mode == "PREFERRED"
	case mode == "DISABLED":
		return nil
	default:
		return usage("ssl-mode must be DISABLED, PREFERRED, REQUIRED, VERIFY_CA or VERIFY_IDENTITY")
	}
	files := map[string][]byte{}
	for _, name := range []string{"ssl-ca", "ssl-cert", "ssl-key"} {
		path, err := config.ExpandHome(parameters.Get(name))
		if err == nil && parameters.Has(name) {
			files[name], err = textfile.ReadFile(path, 1<<20)
		}
		if err != nil {
			return usage("%s: %w", name, err)
		}
	}
	if parameters.Has("ssl-ca") {
		if c.TLS.RootCAs = x509.NewCertPool(); !c.TLS.RootCAs.AppendCertsFromPEM(files["ssl-ca"]) {
			return usage("ssl-ca: %s holds no PEM certificate", parameters.Get("ssl-ca"))
		}
	}
	if parameters.Has("ssl-cert") || parameters.Has("ssl-key") {
		pair, err := tls.X509KeyPair(files["ssl-cert"], files["ssl-key"])
		if err != nil {
			return usage("ssl-cert and ssl-key: %w", err)
		}
		c.TLS.Certificates = []tls.Certificate{pair}
	}
	return nil
}

// verifyChain checks a server's certificates without a host name, which those that MySQL
// generates lack. crypto/tls has refused an empty chain.
func verifyChain(chain []*x509.Certificate, roots *x509.CertPool) error {
	o := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
	for _, certificate := range chain[1:] {
		o.Intermediates.AddCert(certificate)
	}
	_, err := chain[0].Verify(o)
	return err
}
