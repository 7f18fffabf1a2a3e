package sqlopen

import (
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/base/longwait"
)

type rawConn = syscall.Conn

type pipe struct {
	net.Conn
	rawConn
}

func TestSilentServerIsReportedAndAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reports := make(chan string, 1)
		longwait.ReportTo(func(text string) { reports <- text })
		defer longwait.ReportTo(func(string) {})
		client, server := net.Pipe()
		time.AfterFunc(time.Hour, func() { _, _ = server.Write([]byte("x")) })
		if _, err := (reportingConn{pipe{Conn: client}, "the database"}).Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		if got := <-reports; got != "still waiting for the database" {
			t.Errorf("got %q", got)
		}
	})
}

// The queue's pool and database/sql both begin with these settings.
func TestEveryPostgresConnectionReports(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	settings, err := postgresConfig("postgres://app@" + l.Addr().String() + "/app")
	if err != nil {
		t.Fatal(err)
	}
	conn, err := settings.ConnConfig.DialFunc(t.Context(), "tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, ok := conn.(reportingConn); !ok {
		t.Errorf("got a %T", conn)
	}
}
