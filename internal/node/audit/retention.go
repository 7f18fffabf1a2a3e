package audit

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"
)

const (
	// retainEvery is how often retention is applied while no file fills up.
	retainEvery = time.Minute
	// Retention removes whole files, so a file covers at most this fraction of a limit.
	filesPerLimit = 4
	// minFileBytes keeps the lines about retention from filling files by themselves.
	minFileBytes = 4096
)

// retain removes the oldest files while they exceed the age or size limit. It never removes
// the current file, and never leaves a gap.
func (l *Log) retain() error {
	if l.retainAge <= 0 && l.retainBytes <= 0 {
		return nil
	}
	current, now, err := l.closeAgedFile()
	if err != nil {
		return err
	}
	names, err := Files(l.dir)
	if err != nil {
		return err
	}
	var files []os.FileInfo
	var total int64
	for _, name := range names {
		if !isOwnName(name) {
			continue // such as an operator's copy
		}
		info, err := os.Stat(name)
		if err != nil {
			return err
		}
		if total += info.Size(); name < current {
			files = append(files, info)
		}
	}
	for _, info := range files {
		name := filepath.Join(l.dir, info.Name())
		line, written, err := removalLine(name, info)
		if err != nil {
			return err
		}
		tooLarge, tooOld := l.retainBytes > 0 && total > l.retainBytes, l.retainAge > 0 && now.Sub(written) > l.retainAge
		if !tooLarge && !tooOld {
			break
		}
		// Durable first: a file that is gone without this line looks like tampering.
		if err := l.Append(line, true); err != nil {
			return err
		}
		if err := os.Remove(name); err != nil {
			return err
		}
		total -= info.Size()
	}
	return nil
}

func isOwnName(name string) bool {
	var number int
	_, err := fmt.Sscanf(filepath.Base(name), prefix+"%d"+suffix, &number)
	return err == nil && name == fileName(filepath.Dir(name), number)
}

// closeAgedFile starts a new file when the current one is old, since the lines of a quiet
// node would otherwise never expire. It returns the name of the current file.
func (l *Log) closeAgedFile() (current string, now time.Time, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now = l.now()
	if err = l.prepare(); err == nil && l.retainAge > 0 && now.Sub(firstTime(l.file.Name())) > l.retainAge/filesPerLimit {
		err = l.next("", "the previous file reached its age limit")
	}
	return l.file.Name(), now, err
}

// firstTime returns the time of a file's first line, or the zero time if it is unreadable.
func firstTime(name string) (at time.Time) {
	_ = scan(name, func(_ int, b []byte) error {
		if line, err := parse(b); err == nil {
			at, _ = time.Parse(time.RFC3339Nano, line.Time)
		}
		return io.EOF
	})
	return at
}

// removalLine returns the line that announces the removal of a file, and the time of the
// file's last line. A file with a damaged end expires by its modification time.
func removalLine(name string, info os.FileInfo) (line Line, written time.Time, err error) {
	f, err := os.Open(name)
	if err != nil {
		return line, written, err
	}
	defer f.Close()
	end := make([]byte, min(info.Size(), maxLine))
	if _, err := f.ReadAt(end, info.Size()-int64(len(end))); err != nil {
		return line, written, err
	}
	end = bytes.TrimSuffix(end, []byte("\n"))
	end = end[bytes.LastIndexByte(end, '\n')+1:]
	line = Line{Kind: "retention", Detail: "removing " + info.Name()}
	last, err := parse(end)
	if err == nil {
		written, err = time.Parse(time.RFC3339Nano, last.Time)
	}
	if err != nil {
		line.Detail += ", whose last line is damaged"
		return line, info.ModTime(), nil
	}
	line.Expired, line.ExpiredHash = last.Seq, hashLine(end)
	return line, written, nil
}

// checkRetention compares the start of a log with the last removal that it announces.
func (r *Report) checkRetention(record *Record, files []*parsed) error {
	var removal *Line
	for _, p := range files {
		if p.removal != nil {
			removal = p.removal
		}
	}
	if removal == nil {
		return nil
	}
	record.Expired = removal.Expired
	switch next := removal.Expired + 1; {
	case record.First == next && files[0].first.Prev != removal.ExpiredHash:
		return fmt.Errorf("%s: line 1: does not continue the file that retention removed", files[0].name)
	case record.First > next:
		r.Notes = append(r.Notes, fmt.Sprintf("lines %d to %d of %.64s are not in these files, and retention did not remove them", next, record.First-1, record.Node))
	}
	return nil
}
