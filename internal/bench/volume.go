package bench

import (
	"context"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"
)

// A VolumeReport compares sector ciphers.
type VolumeReport struct {
	SchemaVersion int         `json:"schema_version"`
	Machine       Machine     `json:"machine"`
	Duration      string      `json:"duration"`
	Reps          int         `json:"reps"`
	Rows          []VolumeRow `json:"rows"`
}

// A VolumeRow is the median encryption rate of one cipher at one message size.
type VolumeRow struct {
	Cipher      string  `json:"cipher"`
	Tweaks      []int   `json:"tweak_bytes"`
	Size        int     `json:"size"`
	MBPerSecond float64 `json:"mb_per_second"` // of the message, without the tweaks
	Ratio       float64 `json:"ratio_to_adiantum"`
}

// RunVolume measures sector ciphers in turn. It uses Sizes, Duration, Reps, Only and Progress.
func RunVolume(ctx context.Context, o Options) (*VolumeReport, error) {
	if o.Reps < 1 || o.Duration <= 0 {
		return nil, fmt.Errorf("%w: --reps and --duration must be positive", ErrUsage)
	}
	report := &VolumeReport{SchemaVersion: 1, Machine: newReport(&o).Machine, Duration: o.Duration.String(), Reps: o.Reps}
	for step, size := range o.Sizes {
		loads, err := sectorLoads(size)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrUsage, err)
		}
		baseline, message := loads[0], make([]byte, size)
		loads = slices.DeleteFunc(loads, func(l *sectorLoad) bool { return l != baseline && !o.Only.MatchString(l.name) })
		for rep := range o.Reps {
			o.Progress(step*o.Reps+rep, len(o.Sizes)*o.Reps, "")
			for _, l := range loads {
				if err := ctx.Err(); err != nil {
					return nil, err
				}
				l.rates = append(l.rates, l.measure(message, o.Duration))
				l.ratios = append(l.ratios, l.rates[rep]/baseline.rates[rep])
			}
		}
		for _, l := range loads {
			slices.Sort(l.rates)
			slices.Sort(l.ratios)
			report.Rows = append(report.Rows, VolumeRow{l.name, l.tweaks, size, l.rates[o.Reps/2], l.ratios[o.Reps/2]})
		}
	}
	return report, nil
}

// measure returns megabytes per second.
func (l *sectorLoad) measure(message []byte, d time.Duration) float64 {
	const batch = 64 // calls between looks at the clock
	for calls, begun := batch, time.Now(); ; calls += batch {
		for range batch {
			l.encrypt(message)
		}
		if elapsed := time.Since(begun); elapsed >= d {
			return float64(calls) * float64(len(message)) / micros(elapsed)
		}
	}
}

// Print writes the report as a table.
func (r *VolumeReport) Print(out io.Writer) error {
	m := r.Machine
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "%s, %s/%s, %s\nEncryption in place on one core; medians of %d repetitions of %s each, in turn.\n", m.CPU, m.OS, m.Arch, m.Go, r.Reps, r.Duration)
	fmt.Fprintln(w, "Rates count the message, not the tweaks. Volumes use FAST-BRW AES-256.")
	fmt.Fprintln(w, "This XTS is portable Go, and much slower than the optimized XTS that LUKS runs.")
	fmt.Fprintln(w, "To measure an optimized one, run: openssl speed -evp aes-256-xts -bytes 4096")
	for i, row := range r.Rows {
		if i == 0 || row.Size != r.Rows[i-1].Size {
			fmt.Fprintf(w, "\n%d bytes\ttweak bytes\tns/byte\tMB/s\tx Adiantum\n", row.Size)
		}
		fmt.Fprintf(w, "%s\t%v\t%.3f\t%.0f\t%.2f\n", row.Cipher, row.Tweaks, 1e3/row.MBPerSecond, row.MBPerSecond, row.Ratio)
	}
	return w.Flush()
}
