package sqlopen

import (
	"os"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cli/exit"
)

func TestPasswordsAreRefusedAndNeverShown(t *testing.T) {
	for _, location := range []string{
		"postgres://app:hunter2@db/app",
		"postgresql://app:12/hunter2@db/app",
		"postgres://db/app?sslmode=require&password=hunter2",
		"postgres://db/app?pass%77ord=hunter2",
		"postgres://db/app?sslpassword=hunter2",
		"host=db password=hunter2",
		"mysql://app:hunter2@db/app",
		"env:postgres://app:hunter2@db/app",
	} {
		if _, err := Portable(location); exit.Code(err) != exit.Usage || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", location, err)
		}
	}
	for _, address := range []string{"postgres://app:12/hunter2@db/app", "postgres://app:a@hunter2@db/app", "postgres://app:%zzhunter2@db/app"} {
		if _, err := postgresConfig(address); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", address, err)
		}
	}
	t.Setenv("APP_DB", "postgres://app:hunter2@db/app\r\n")
	for _, location := range []string{"env:APP_DB", "postgres://app@db:5432/passwords"} {
		if got, err := Portable(location); got != location || err != nil {
			t.Errorf("Portable(%s) = %s, %v", location, got, err)
		}
	}
}

func TestSQLiteFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	const odd = "my app?mode=ro#%41é.db"
	for name, content := range map[string]string{odd: "", "notes.txt": strings.Repeat("text ", 200)} {
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	db, err := Open(t.Context(), "sqlite:"+odd)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := db.Exec("CREATE TABLE a (b)"); err != nil {
		t.Error(err)
	}
	for _, name := range []string{"missing.db", "notes.txt"} {
		if _, err := Open(t.Context(), "sqlite:"+name); exit.Code(err) != exit.Input || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if files, _ := os.ReadDir("."); len(files) != 2 {
		t.Errorf("files were created: %v", files)
	}
}

func TestMySQLURLs(t *testing.T) {
	t.Setenv("MYSQL_PWD", "from the environment")
	c, err := mysqlConfig("mariadb://app@[::1]/my%20app?ssl-mode=verify_identity&charset=utf8")
	if err != nil || c.Addr != "[::1]:3306" || c.DBName != "my app" || c.Passwd != "from the environment" || c.TLS.InsecureSkipVerify || c.AllowFallbackToPlaintext {
		t.Errorf("%+v, %v", c, err)
	}
	for mode, verified := range map[string]bool{"": false, "DISABLED": false, "PREFERRED": false, "REQUIRED": false, "VERIFY_IDENTITY": true} {
		if c, err := mysqlConfig("mysql://app@db/app?ssl-mode=" + mode); err != nil || c.AllowCleartextPasswords != verified {
			t.Errorf("ssl-mode=%s: the cleartext plugin is allowed is not %v: %v", mode, verified, err)
		}
	}
	for _, rest := range []string{"@db/app?ssl-mode=VERIFY_CA", "/x@db/app", "%zz@db/app", "@db", "@db/app?allowAllFiles=true", "@db/app?ssl-mode=on", "@db/app?time_zone='",
		"@db/app?ssl-ca=missing.pem", "@db/app?ssl-ca=", "@db/app?ssl-ca=ca.pem&ssl-mode=REQUIRED", "@db/app?ssl-mode=DISABLED&ssl-mode=REQUIRED"} {
		if _, err := mysqlConfig("mysql://app:hunter2" + rest); exit.Code(err) != exit.Usage || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", rest, err)
		}
	}
	for other, same := range map[string]bool{"mariadb://b@db/other": true, "postgres://a@db/app": false, "mysql://a@db/app?socket=x": false, "mysql://a@db:1/app": false} {
		if SameServer("mysql://a@db/app", other) != same {
			t.Errorf("%s: same server is not %v", other, same)
		}
	}
}
