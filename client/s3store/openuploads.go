package s3store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"

	"github.com/minio/minio-go/v7"
)

// OpenUploads returns the multipart uploads under the prefix that were neither completed nor
// aborted, named KEY?uploadId=ID. Their parts cannot be read and may be in an old epoch, so
// they must end before a check begins. The error matches fs.ErrPermission if the credentials
// may not list uploads, and errors.ErrUnsupported if the server cannot.
func (s *Store) OpenUploads(ctx context.Context) (names []string, err error) {
	for page := (minio.ListMultipartUploadsResult{IsTruncated: true}); page.IsTruncated && err == nil; {
		key, id := page.NextKeyMarker, page.NextUploadIDMarker
		err = s.retry.do(ctx, func(ctx context.Context) (err error) {
			page, err = s.api.ListMultipartUploads(ctx, s.config.Bucket, s.config.Prefix, key, id, "", 0)
			return err
		})
		if page.IsTruncated && page.NextKeyMarker == key && page.NextUploadIDMarker == id {
			err = errors.New("invalid response: the listing does not advance")
		}
		for _, u := range page.Uploads {
			names = append(names, u.Key+"?uploadId="+u.UploadID)
		}
	}
	switch statusOf(err) {
	case http.StatusForbidden:
		err = fmt.Errorf("%w: %w", fs.ErrPermission, err)
	case http.StatusNotImplemented:
		err = fmt.Errorf("%w: %w", errors.ErrUnsupported, err)
	}
	if err != nil {
		return nil, fmt.Errorf("listing the multipart uploads of bucket %s: %w", s.config.Bucket, err)
	}
	return names, nil
}
