package agent

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/base/osutil"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/internal/testing/workspace"
	"github.com/tae/tae/taetest"
)

// A batch of more items than are allowed is refused before its items take memory: three bytes
// of a body become a hundred in memory.
func TestBatchMemory(t *testing.T) {
	body := []byte(`{"batch_input":[{}` + strings.Repeat(`,{}`, 2_000_000) + `]}`)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := decodeRequest(encrypting, body, 1024, false)
	runtime.ReadMemStats(&after)
	if !errors.Is(err, errTooMuch) {
		t.Error(err)
	}
	if used := after.TotalAlloc - before.TotalAlloc; used > uint64(4*len(body)) {
		t.Errorf("a body of %d MiB takes %d MiB", len(body)>>20, used>>20)
	}
}

// Names are those of the API and stand once: what another reader of the same body, transit
// itself or what checks requests before they come here, takes for the plaintext or the
// associated data must be what is taken here.
func TestFieldNames(t *testing.T) {
	for _, body := range []string{
		`{"plaintext":"bQ==","plaintext":"bg=="}`,
		`{"plaintext":"bQ==","Plaintext":"bg=="}`,
		`{"PLAINTEXT":"bg=="}`,
		`{"plaintext":"bQ==","associated_data":"YQ==","associated_data":""}`,
		`{"plaintext":"bQ==","associated_data":"YQ==","ſ":"","aſſociated_data":""}`,
		`{"batch_input":[{"plaintext":"bQ==","associated_data":"YQ=="}],"batch_input":[{"plaintext":"bg=="}]}`,
		`{"batch_input":[{"plaintext":"bQ=="},{"plaintext":"bQ==","plaintext":"bg=="}]}`,
		`{"batch_input":[{"plaintext":"bQ=="},{"plaintext":"bQ==","plainteXt":"bg=="}]}`,
	} {
		r, err := decodeRequest(encrypting, []byte(body), 8, false)
		for i := 0; err == nil && i < len(r.items); i++ {
			err = r.items[i].err
		}
		if err == nil {
			t.Errorf("%s is taken", body)
		}
	}
	for _, body := range []string{
		`{"plaintext":"bQ==","other":{"plaintext":"x","a":1,"a":[{"b":{}}]},"ttl":[1,"2",null]}`,
		`{"batch_input":[{"plaintext":"bQ=="},{"plaintext":"bQ==","ttl":1}],"ttl":{}}`,
	} {
		if _, err := decodeRequest(encrypting, []byte(body), 8, false); err != nil {
			t.Errorf("%s: %v", body, err)
		}
	}
}

// What stands beside a batch in place of in its items would not be bound.
func TestBesideBatch(t *testing.T) {
	for _, field := range []string{`"associated_data":"YQ=="`, `"context":"YQ=="`, `"nonce":"YQ=="`, `"convergent_encryption":true`, `"key_version":2`} {
		if _, err := decodeRequest(encrypting, []byte(`{`+field+`,"batch_input":[{"plaintext":"bQ=="}]}`), 8, false); err == nil {
			t.Errorf("%s is passed over", field)
		}
	}
}

// A status that allows no body would lose what succeeded.
func TestPartialCode(t *testing.T) {
	c := taetest.NewCluster(t, 3, 2)
	a := newAgent(t, c, Config{})
	for code, want := range map[string]int{"202": 202, "204": 400, "304": 400, "205": 400} {
		got, v := ask(a, "POST", "/v1/transit/encrypt/default", `{"partial_failure_response_code":`+code+`,"batch_input":[{"plaintext":"bQ=="},{"plaintext":"!"}]}`)
		if got != want || v == nil {
			t.Errorf("%s: %d %v", code, got, v)
		}
	}
}

// Whoever asks for health and hangs up does not make the agent say that it is sealed: health
// needs no token.
func TestHealthOfOneWhoHangsUp(t *testing.T) {
	c := taetest.NewCluster(t, 3, 2)
	a := newAgent(t, c, Config{})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	a.mux.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", healthPath, nil).WithContext(ctx))
	if code, v := ask(a, "GET", healthPath, ""); code != http.StatusOK {
		t.Errorf("%d %v", code, v)
	}
}

// A reshare changes how many nodes are needed.
func TestHealthAfterReshare(t *testing.T) {
	testtier.Slow(t)
	for _, change := range []struct{ before, after, code int }{{3, 2, http.StatusOK}, {2, 3, http.StatusServiceUnavailable}} {
		c := taetest.NewCluster(t, 4, change.before, taetest.WithTAE3(), taetest.WithMinThreshold(2))
		a := newAgent(t, c, Config{})
		if code, v := ask(a, "POST", "/v1/transit/encrypt/default", `{"plaintext":"bQ=="}`); code != http.StatusOK {
			t.Fatalf("%d %v", code, v)
		}
		c.Reshare("default", change.after, 1, 2, 3, 4)
		c.Stop(3)
		c.Stop(4)
		code, v := ask(a, "GET", healthPath, "")
		for end := time.Now().Add(time.Minute); code != change.code && time.Now().Before(end); code, v = ask(a, "GET", healthPath, "") {
			time.Sleep(healthAge / 2) // a node that was slow to answer counted as down
		}
		if code != change.code {
			t.Errorf("from %d to %d: %d %v", change.before, change.after, code, v)
		}
	}
}

// A live socket whose queue is full, or that does not let this user in, is not a dead one.
func TestSocketInUse(t *testing.T) {
	path := filepath.Join(workspace.ShortDir(t), "s")
	l, err := osutil.ListenUnix(path)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	var held []net.Conn
	defer func() {
		for _, c := range held {
			c.Close()
		}
	}()
	for range 100_000 { // nobody accepts
		c, err := net.Dial("unix", path)
		if err != nil {
			break
		}
		held = append(held, c)
	}
	if other, err := osutil.ListenUnix(path); err == nil {
		other.Close()
		t.Errorf("a socket with %d callers is taken for a dead one", len(held))
	}
}

// Local users without the token do not keep those with it out, however many connections
// they hold open.
func TestConnectionsWithoutToken(t *testing.T) {
	if testing.Short() {
		t.Skip("opens thousands of connections")
	}
	c := taetest.NewCluster(t, 3, 2)
	a := newAgent(t, c, Config{Grace: time.Second})
	l, err := ListenLoopback("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	token := secret.New([]byte(testToken))
	ctx, stop := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() { served <- a.Serve(ctx, Listener{Listener: l, Token: &token}) }()
	defer func() { stop(); <-served }()
	url := "http://" + l.Addr().String()
	var held []net.Conn
	defer func() {
		for _, c := range held {
			c.Close()
		}
	}()
	for i := range connectionLimit() + 10 {
		c, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		held = append(held, c)
		if i < connectionLimit() { // they ask for health and may stay for minutes; the last ones say nothing
			_, _ = c.Write([]byte("GET " + healthPath + " HTTP/1.1\r\nHost: localhost\r\n\r\n"))
		}
	}
	client := &http.Client{Timeout: time.Minute}
	r, _ := http.NewRequest("POST", url+"/v1/transit/encrypt/default", strings.NewReader(`{"plaintext":"bQ=="}`))
	r.Header.Set("X-Vault-Token", testToken)
	resp, err := client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Error(resp.StatusCode)
	}
}

// Those who have shown the token keep their places; who comes when there is none waits until
// one of them goes, or the door closes.
func TestDoor(t *testing.T) {
	l, err := ListenLoopback("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	d := newDoor(l, 2, false)
	call := func() net.Conn {
		c, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		return c
	}
	var inside []*caller
	for range 2 {
		call()
		c, err := d.Accept()
		if err != nil {
			t.Fatal(err)
		}
		c.(*caller).prove()
		inside = append(inside, c.(*caller))
	}
	accepted := make(chan error, 1)
	accept := func() { _, err := d.Accept(); accepted <- err }
	call()
	go accept()
	select {
	case <-accepted:
		t.Fatal("a stranger takes the place of one who has shown the token")
	case <-time.After(50 * time.Millisecond):
	}
	inside[0].Close()
	if err := <-accepted; err != nil {
		t.Fatal(err)
	}
	for range 3 { // strangers make room for each other
		call()
		accept()
		if err := <-accepted; err != nil {
			t.Fatal(err)
		}
	}
	d.mu.Lock()
	last := d.inside[1]
	d.mu.Unlock()
	last.prove()
	call()
	go accept()
	time.Sleep(20 * time.Millisecond)
	d.Close()
	if err := <-accepted; !errors.Is(err, net.ErrClosed) {
		t.Error(err)
	}
}
