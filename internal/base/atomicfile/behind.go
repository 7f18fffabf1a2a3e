package atomicfile

import "cmp"

const (
	// behindBlock is large enough that waking another core costs little beside the write.
	behindBlock  = 512 << 10
	behindBlocks = 4
)

// A Behind writes to a File in the background, because the kernel takes about as long to
// store a stream as the caller to produce it. A write error is returned by a later call.
// Not safe for concurrent use.
type Behind struct {
	file    *File
	filling []byte
	spare   [][]byte
	queued  int // blocks sent to full and not yet received from written
	full    chan []byte
	written chan writtenBlock
	err     error
}

type writtenBlock struct {
	data []byte
	err  error
}

// WriteBehind calls write with a Behind, and returns nil only if all data has reached f.
// Meanwhile no method of f but Abort may be called. The buffers are wiped afterwards.
func (f *File) WriteBehind(write func(*Behind) error) error {
	b := &Behind{file: f, full: make(chan []byte, behindBlocks), written: make(chan writtenBlock, behindBlocks)}
	go func() {
		for data := range b.full {
			_, err := f.Write(data)
			b.written <- writtenBlock{data, err}
		}
	}()
	defer close(b.full)
	err := write(b)
	err = cmp.Or(err, b.flush()) // also after an error, since the buffers must return to be wiped
	for _, data := range b.spare {
		clear(data[:cap(data)])
	}
	return err
}

// Write implements io.Writer. A whole block is written at once, which saves its copy: callers that produce
// so much at a time overlap their own work.
func (b *Behind) Write(p []byte) (n int, err error) {
	if len(p) >= behindBlock {
		if b.flush() == nil {
			n, b.err = b.file.Write(p)
		}
		return n, b.err
	}
	for len(b.written) > 0 { // so that a slow producer learns of an error soon
		b.collect()
	}
	for n < len(p) && b.err == nil {
		if b.filling == nil {
			b.filling = b.emptyBlock()
		}
		part := p[n:min(len(p), n+behindBlock-len(b.filling))]
		b.filling, n = append(b.filling, part...), n+len(part)
		if len(b.filling) == behindBlock {
			b.submit()
		}
	}
	return n, b.err
}

// Seek implements io.Seeker.
func (b *Behind) Seek(offset int64, whence int) (int64, error) {
	if err := b.flush(); err != nil {
		return 0, err
	}
	return b.file.Seek(offset, whence)
}

// Truncate sets the size of the new content, in bytes.
func (b *Behind) Truncate(size int64) error {
	if err := b.flush(); err != nil {
		return err
	}
	return b.file.Truncate(size)
}

func (b *Behind) emptyBlock() (data []byte) {
	if b.queued == behindBlocks {
		b.collect()
	}
	last := len(b.spare) - 1
	if last < 0 {
		return make([]byte, 0, behindBlock)
	}
	data, b.spare = b.spare[last], b.spare[:last]
	return data
}

func (b *Behind) submit() {
	b.full <- b.filling
	b.filling = nil
	b.queued++
}

// collect waits for the oldest queued block.
func (b *Behind) collect() {
	w := <-b.written
	b.queued--
	b.spare, b.err = append(b.spare, w.data[:0]), cmp.Or(b.err, w.err)
}

// flush returns when every block is written and spare.
func (b *Behind) flush() error {
	if b.filling != nil {
		b.submit()
	}
	for b.queued > 0 {
		b.collect()
	}
	return b.err
}
