package agent

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestCreateWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 10)
		s.Stop(4)
		for _, c := range []struct{ wait, timeout, want time.Duration }{
			{wait: 0, timeout: time.Minute, want: 0},
			{wait: 15 * time.Second, timeout: time.Minute, want: 15 * time.Second},
			{wait: time.Hour, timeout: 10 * time.Second, want: 10 * time.Second},
		} {
			a, begun := newAgent(t, s.Cluster, Config{CreateWait: c.wait, Timeout: c.timeout}), time.Now()
			code, body := ask(a, "POST", "/v1/transit/keys/tenant-1", "")
			took := time.Since(begun)
			if code != http.StatusServiceUnavailable || !strings.Contains(fmt.Sprint(body), "n4") || (took-c.want).Abs() > 3*time.Second {
				t.Errorf("%+v: got %d %v after %v, want 503 that names n4", c, code, body, took)
			}
		}
	})
}

func TestGameSignUpsCrowdOutOtherRequests(t *testing.T) {
	const inFlight = 16
	for control, wantCreated := range map[bool]int{false: inFlight / 8, true: inFlight} {
		synctest.Test(t, func(t *testing.T) {
			s := newShop(t, 20)
			a := newAgent(t, s.Cluster, Config{CreateWait: time.Minute, Timeout: 2 * time.Minute, InFlight: inFlight})
			s.expect(a, http.StatusOK, "POST", "transit/keys/tenant-old", "")
			value := s.expect(a, http.StatusOK, "POST", "transit/encrypt/tenant-old", `{"plaintext":"eA=="}`)["ciphertext"]
			if control { // all may wait
				a.waitingCreations.Store(-inFlight)
			}
			s.Stop(4)
			codes := make(chan int)
			for i := range inFlight {
				go func() {
					code, _ := ask(a, "POST", fmt.Sprint("/v1/transit/keys/tenant-", i), "")
					codes <- code
				}()
			}
			time.Sleep(10 * time.Second)
			code, _ := ask(a, "POST", "/v1/transit/decrypt/tenant-old", fmt.Sprintf(`{"ciphertext":%q}`, value))
			if decrypted := code == http.StatusOK; decrypted == control {
				t.Errorf("control %v: got %d for a decryption", control, code)
			}
			s.Start(4)
			created := 0
			for range inFlight {
				if <-codes == http.StatusOK {
					created++
				}
			}
			if created != wantCreated {
				t.Errorf("control %v: got %d keys after the restart, want %d", control, created, wantCreated)
			}
		})
	}
}
