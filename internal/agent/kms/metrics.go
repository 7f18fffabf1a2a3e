package kms

import (
	"context"
	"path"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/tae/tae/internal/agent/clientmetrics"
)

// EnableMetrics makes the plugin count its requests. It needs Live and Keyset, and must be
// called before Serve.
func (p *Plugin) EnableMetrics() *clientmetrics.Metrics {
	p.metrics = clientmetrics.New(p.Live, func() ([]string, bool) { return []string{p.Keyset.Name()}, true }, "status", "encrypt", "decrypt")
	return p.metrics
}

// count sees only the methods of the service, so callers cannot choose a label.
func (p *Plugin) count(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	begun := time.Now()
	response, err := handle(ctx, request)
	result := clientmetrics.Failed
	switch status.Code(err) {
	case codes.OK:
		result = clientmetrics.OK
	case codes.PermissionDenied:
		result = clientmetrics.Denied
	}
	p.metrics.Note(strings.ToLower(path.Base(info.FullMethod)), result, begun)
	return response, err
}
