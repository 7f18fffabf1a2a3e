package s3

import "context"

// Place implements place.Target.
func (b bucket) Place(context.Context) []string {
	return []string{Kind, b.settings.Endpoint, b.settings.Bucket, b.settings.Prefix}
}
