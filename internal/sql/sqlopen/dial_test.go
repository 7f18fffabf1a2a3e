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
