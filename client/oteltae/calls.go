package oteltae

import (
	"context"
	"errors"
	"slices"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/trace"

	"github.com/tae/tae/client"
)

const (
	keyErrorType = attribute.Key("error.type")
	keyOperation = attribute.Key("tae.operation.name")
	keyKeyset    = attribute.Key("tae.keyset.name")
	keyEpoch     = attribute.Key("tae.keyset.epoch")
	keyItems     = attribute.Key("tae.items.count")
	keyFailed    = attribute.Key("tae.items.failed")
	keyChecked   = attribute.Key("tae.checked")
	keyNodes     = attribute.Key("tae.nodes")
	keyHashes    = attribute.Key("tae.request.hashes")
	keyOmitted   = attribute.Key("tae.request.omitted")
)

// durationBounds are in seconds. They are those of the conventions for database clients, and one
// more at either end: near nodes respond within a millisecond, and the default timeout is 30 s.
var durationBounds = []float64{0.0005, 0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5, 10, 30}

// known reports whether the call's keyset exists. Other names may come from anywhere, and must
// not become the names of spans or series.
func known(call client.Call) bool { return call.Epoch > 0 }

// errorType is the attribute of a failed call. The conventions have a name for the fallback.
func errorType(call client.Call) attribute.KeyValue {
	if call.Result == "other" {
		return keyErrorType.String("_OTHER")
	}
	return keyErrorType.String(call.Result)
}

func makesObjects(call client.Call) bool { return call.Op != "decrypt" }

// recordSpan records a finished call, and returns the context of its span.
func recordSpan(ctx context.Context, tracer trace.Tracer, call client.Call) context.Context {
	name := call.Op
	if known(call) {
		name += " " + call.Keyset
	}
	ctx, span := tracer.Start(ctx, name, trace.WithSpanKind(trace.SpanKindClient), trace.WithTimestamp(call.Start),
		trace.WithAttributes(keyOperation.String(call.Op), keyKeyset.String(call.Keyset)))
	defer span.End(trace.WithTimestamp(call.Start.Add(call.Duration)))
	if !span.IsRecording() {
		return ctx
	}
	span.SetAttributes(keyItems.Int(call.Items), keyFailed.Int(call.Failed), keyNodes.StringSlice(call.Nodes), keyHashes.StringSlice(call.Requests))
	if known(call) {
		span.SetAttributes(keyEpoch.Int(call.Epoch))
	}
	if makesObjects(call) {
		span.SetAttributes(keyChecked.Bool(call.Checked))
	}
	if call.OmittedRequests > 0 {
		span.SetAttributes(keyOmitted.Int(call.OmittedRequests))
	}
	if call.Result != "ok" {
		span.SetAttributes(errorType(call))
		span.SetStatus(codes.Error, "")
	}
	return ctx
}

type callMetrics struct {
	duration metric.Float64Histogram
	items    metric.Int64Counter
	// failures has no keyset. The SDK keeps 2,000 series of an instrument, and drops the attributes of further ones.
	failures metric.Int64Counter
}

func newCallMetrics(meter metric.Meter) (*callMetrics, error) {
	duration, durationErr := meter.Float64Histogram("tae.client.operation.duration", metric.WithUnit("s"),
		metric.WithDescription("Duration of calls on objects."), metric.WithExplicitBucketBoundaries(durationBounds...))
	items, itemsErr := meter.Int64Counter("tae.client.operation.items", metric.WithUnit("{item}"),
		metric.WithDescription("Objects in calls."))
	failures, failuresErr := meter.Int64Counter("tae.client.operation.failures", metric.WithUnit("{call}"),
		metric.WithDescription("Calls that failed in whole or in part, under any keyset."))
	return &callMetrics{duration, items, failures}, errors.Join(durationErr, itemsErr, failuresErr)
}

func (m *callMetrics) record(ctx context.Context, call client.Call) {
	common := []attribute.KeyValue{keyOperation.String(call.Op)}
	if known(call) {
		common = append(common, keyKeyset.String(call.Keyset))
	}
	outcome := slices.Clone(common)
	if call.Result != "ok" {
		outcome = append(outcome, errorType(call))
		m.failures.Add(ctx, 1, metric.WithAttributes(keyOperation.String(call.Op), errorType(call)))
	}
	m.duration.Record(ctx, call.Duration.Seconds(), metric.WithAttributes(outcome...))
	if call.Failed > 0 {
		m.items.Add(ctx, int64(call.Failed), metric.WithAttributes(outcome...))
	}
	if succeeded := call.Items - call.Failed; succeeded > 0 {
		if makesObjects(call) {
			common = append(common, keyChecked.Bool(call.Checked))
		}
		m.items.Add(ctx, int64(succeeded), metric.WithAttributes(common...))
	}
}
