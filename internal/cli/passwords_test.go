package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"
	"testing"
)

func TestHidePasswords(t *testing.T) {
	for _, arg := range []string{
		"postgres://app:hunter2@db/shop",
		"--config=mysql://app:hunter2@db:3306/shop",
		"redis://:hunter2@db",
		"postgres://app@corp:hunter2@db/shop",
		"postgres://app:a@b/c?d#e& hunter2@db/shop",
		"postgres://app:a\"\\\xff hunter2@db/shop",
		"s3://app:a//hunter2@db",
		"postgres://db/shop?user=app&password=hunter2&sslpassword=hunter3",
		"host=db password='a hunter2'",
		"host=db password = hunter2",
		"Server=db;Password=hunter2",
		"app:hunter2@tcp(db)/shop",
	} {
		var out strings.Builder
		fmt.Fprintf(HidePasswords(&out, []string{"rotate", arg}), "%s\n%[1]q\n%.20[1]q\n%s\n", arg, path.Clean(arg))
		if got := out.String(); strings.Contains(got, "hunt") || strings.Count(got, "db") < 3 {
			t.Errorf("got %q, want the host and no password", got)
		}

		out.Reset()
		err := PrintJSON(HidePasswords(&out, []string{arg}), []string{arg, path.Clean(arg)})
		if got := out.String(); err != nil || strings.Contains(got, "hunt") || !json.Valid([]byte(got)) {
			t.Errorf("got %s, %v; want JSON without the password", got, err)
		}
	}
}

func TestHidePasswordsKeepsOtherText(t *testing.T) {
	var out strings.Builder
	const arg = "postgres://postgres:postgres@db/postgres"
	fmt.Fprint(HidePasswords(&out, []string{arg}), arg)
	if got, want := out.String(), "postgres://postgres:xxxxx@db/postgres"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}

	for _, arg := range []string{"a:b@c", "postgres://app@db:5432/shop", "s3://mail/12:00/ada@shop.test"} {
		if HidePasswords(os.Stderr, []string{arg}) != os.Stderr {
			t.Errorf("%s: got a mask, want none", arg)
		}
	}
}

func FuzzHidePasswords(f *testing.F) {
	f.Add("app", "a@b\xff(")
	f.Fuzz(func(t *testing.T, user, password string) {
		if strings.ContainsAny(user, "/:") || strings.Contains(user, "hunter2") {
			return
		}
		arg := "postgres://" + user + ":" + password + "hunter2@db"
		var out strings.Builder
		if _, err := io.WriteString(HidePasswords(&out, []string{arg}), arg); err != nil || strings.Contains(out.String(), "hunter2") {
			t.Errorf("got %q, %v; want no password", out.String(), err)
		}
	})
}

func TestResultsMaskOnlyConnections(t *testing.T) {
	for arg, isConnection := range map[string]bool{
		"postgres://app:hunter2@db/shop":                   true,
		"--output-dir=postgres://db/shop?password=hunter2": true,
		"postgres://db/shop?user=app&sslpassword=hunter2":  true,
		"jdbc:sqlserver://db;trustStorePassword=hunter2":   true,
		"host=/run/db password = hunter2":                  true,
		"--output-dir=Password=hunter2;Server=db":          true,
		"app:hunter2@tcp(db)/shop":                         true,
		"db/shop?password=hunter2":                         true,
		"jdbc:h2:mem:shop;PASSWORD=hunter2":                true,
		"host=db,password=hunter2":                         true,
		"password=hunter2&user=app":                        true,

		"has_password=hunter2":                     false,
		"password=hunter2/part-0.csv":              false,
		"--output-dir=my has_password=hunter2":     false,
		"users/year=2024/has_password=hunter2":     false,
		"city=New York/has_password=hunter2/day=1": false,
		"s3://bucket/users/has_password=hunter2/a": false,
		"a=1/has_password=hunter2/first name=Bo":   false,
		"R&D/has_password=hunter2":                 false,
	} {
		var result, message strings.Builder
		fmt.Fprint(HidePasswordsInResults(&result, []string{"encrypt", arg}), arg)
		if masked := !strings.Contains(result.String(), "hunter2"); masked != isConnection {
			t.Errorf("got the result %q, want it masked: %v", result.String(), isConnection)
		}

		fmt.Fprint(HidePasswords(&message, []string{arg}), arg)
		if strings.Contains(message.String(), "hunter2") {
			t.Errorf("got the message %q, want no password", message.String())
		}
	}
}

func TestErrorsMaskEveryPasswordField(t *testing.T) {
	for _, arg := range []string{"PGPASSWORD=hunter2", "host=db;trustStorePassword=hunter2", "out/db_password=hunter2"} {
		cause := &os.PathError{Op: "open", Path: arg, Err: os.ErrNotExist}
		var message strings.Builder
		fmt.Fprint(HidePasswords(&message, []string{arg}), cause)
		inResult := ErrorMask([]string{arg})(cause)
		if strings.Contains(message.String(), "hunter2") || inResult.Error() != message.String() || !errors.Is(inResult, os.ErrNotExist) {
			t.Errorf("got %q and %q, want the same error without the password", message.String(), inResult)
		}
	}
	if err := ErrorMask([]string{"password=hunter2"})(nil); err != nil {
		t.Errorf("got %v, want no error", err)
	}
}
