package inner

import "context"

// A Bucket lies behind the Door of an s3store.Store.
type Bucket struct {
	// WarnOfRetention gives the warning of a default retention, which otherwise precedes the first
	// upload. It is for those who find work, and upload nothing. It is safe for concurrent use.
	WarnOfRetention func(context.Context)
}
