package devcluster

import (
	"strings"
	"testing"
)

func TestFirstSteps(t *testing.T) {
	for _, test := range []struct{ config, program, want string }{
		{"/c/client.yaml", "/go/bin/tae-client", "  export TAE_CONFIG='/c/client.yaml'\n  export PATH='/go/bin':\"$PATH\"\n  echo"},
		{"/c/client.yaml", "", "install tae-client, and paste"},
		{"/c/client.yaml", "", "client.yaml'\n  echo"},
		{"/it's $x/client.yaml", "", `TAE_CONFIG='/it'\''s $x/client.yaml'`},
		{"/a\u200cb/client.yaml", "", "'/a\u200cb/client.yaml'"},
		{"/a\x1bb/client.yaml", "", "'/a\ufffdb/client.yaml'"},
	} {
		if got := firstSteps(test.config, test.program); !strings.Contains(got, test.want) {
			t.Errorf("got %q, want %q in it", got, test.want)
		}
	}
}
