package devcluster

import (
	"errors"
	"strings"
	"testing"

	"github.com/tae/tae/protocol"
)

func TestRecommend(t *testing.T) {
	for _, test := range []struct {
		name    string
		choose  func(*Options)
		refused string
	}{
		{"the same terms", func(*Options) {}, ""},
		{"other defaults", func(o *Options) {
			*o = Options{Nodes: 3, Threshold: 3, Suite: protocol.SuiteTAE3}
			o.Defaulted = Defaulted{Nodes: true, Threshold: true, Suite: true, RequireFullChecks: true}
		}, ""},
		{"an access file", func(o *Options) { o.AccessApprovals = 2 }, ""},
		{"nodes", func(o *Options) { o.Nodes = 3 }, "--nodes 3"},
		{"threshold", func(o *Options) { o.Threshold = 3 }, "--threshold 3"},
		{"suite", func(o *Options) { o.Suite = protocol.SuiteTAE3 }, "--suite tae3"},
		{"checks", func(o *Options) { o.RequireFullChecks = false }, "--require-full-checks=false"},
		{"two flags", func(o *Options) {
			o.Threshold = 1
			o.AllowOne = true
		}, "--threshold 1 --insecure-threshold-one"},
	} {
		t.Run(test.name, func(t *testing.T) {
			o := Options{Nodes: 4, Threshold: 2, Suite: protocol.SuiteTAE1, RequireFullChecks: true}
			test.choose(&o)
			err := o.recommend()
			if test.refused != "" {
				if !errors.Is(err, ErrUsage) || !strings.HasSuffix(err.Error(), " or "+test.refused) {
					t.Errorf("got %v, want a refusal of %s", err, test.refused)
				}
				return
			}

			recommended := o.Nodes == 4 && o.Threshold == 2 && o.Suite == protocol.SuiteTAE1 && o.RequireFullChecks
			if err != nil || !recommended || o.Defaulted != (Defaulted{}) {
				t.Errorf("got %+v, %v", o, err)
			}
		})
	}
}
