package column

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/tae/tae/column/internal/sqlschema"
	"github.com/tae/tae/internal/sql/sqltable"
)

// An Outcome classifies a Finding.
type Outcome string

// The outcomes.
const (
	Kept    Outcome = "kept"    // the object keeps working, or returns with Decrypt
	Warning Outcome = "warning" // the migration proceeds, with the stated consequence
	Blocked Outcome = "blocked" // the migration fails with ErrInvalid
)

// A Finding says what a migration means for one database object, such as a constraint or a
// trigger, or what is wrong with it. Object and Detail are for people, and their wording may
// change.
type Finding struct {
	Outcome Outcome `json:"outcome"`
	Object  string  `json:"object"`
	Detail  string  `json:"detail"`
}

func (f Finding) String() string { return f.Object + ": " + f.Detail }

// warn reports a defect of a column's index or guard.
func (c *Config) warn(f *field, object, detail string) {
	finding := Finding{Warning, object + " of column " + sqltable.Quote(f.name), detail}
	if c.Warn != nil {
		c.Warn(finding)
		return
	}
	slog.Warn(finding.String(), "table", f.table, "column", f.name)
}

// report passes on the findings that are new, and fails if any blocks the migration.
func (m *migrator) report(f *field, findings ...sqlschema.Finding) error {
	var blockers string
	for _, found := range findings {
		finding := Finding{Outcome(found.Outcome), found.Object, found.Detail}
		if finding.Outcome == Blocked {
			blockers += "\n  " + finding.String()
		}
		switch {
		case m.reported[finding]:
		case m.Report != nil:
			m.Report(finding)
		case finding.Outcome == Warning:
			slog.Warn(finding.String(), "table", f.table, "column", f.name)
		}
		m.reported[finding] = true
	}
	if blockers != "" {
		return f.wrap(invalid("the schema prevents this migration:%s", blockers))
	}
	return nil
}

func (f *field) storage() sqlschema.Storage {
	return sqlschema.Storage{Value: f.valueColumn().Name, Token: f.tokenColumn().Name}
}

func (f *field) plaintextStorage() sqlschema.Storage {
	return sqlschema.Storage{Value: f.name, Token: f.name}
}

// changeTo describes the move of a column to the storage of f.
func (f *field) changeTo(from sqlschema.Storage) sqlschema.Change {
	return sqlschema.Change{From: from, To: f.storage(), Exact: f.exactTokens(), Folded: f.Fold != "", Text: f.kind == Text}
}

func (m *migrator) inspect(ctx context.Context, tx *sql.Tx, change sqlschema.Change) (*sqlschema.Plan, error) {
	change.Table = m.schema.Table
	return sqlschema.Inspect(ctx, tx, change)
}

// preview reports a whole change, after the findings given, without making it.
func (m *migrator) preview(ctx context.Context, f *field, change sqlschema.Change, found sqlschema.Findings) error {
	return m.pinned(ctx, func(tx *sql.Tx) error {
		plan, err := m.inspect(ctx, tx, change)
		if err != nil {
			return err
		}
		writes, err := m.planWrites(ctx, tx, f, change)
		if err != nil {
			return err
		}
		published, err := m.planReplication(ctx, tx, change, true)
		if err != nil {
			return err
		}
		return m.report(f, slices.Concat(found, writes, published, plan.Findings)...)
	})
}

// planReplication returns what a change means for logical replication. drop says whether the
// command also drops the old columns.
func (m *migrator) planReplication(ctx context.Context, tx *sql.Tx, change sqlschema.Change, drop bool) (sqlschema.Findings, error) {
	var effects []string
	if !m.schema.has(change.To.Token) {
		effects = append(effects, "stop until their table has the new columns")
	}
	if drop || len(effects) > 0 {
		old := sqltable.Quote(change.From.Token)
		if change.From.Value != change.From.Token && change.From.Value != change.To.Value {
			old = sqltable.Quote(change.From.Value) + " and " + old
		}
		effects = append(effects, "keep "+old+" with the old contents; once that is dropped here, drop it there too")
	}
	if len(effects) == 0 {
		return nil, nil
	}
	return sqlschema.Publications(ctx, tx, m.schema.Dialect, m.schema.SQL, strings.Join(effects, ", and "))
}

// planWrites returns what filling the new columns means for triggers and roles.
func (m *migrator) planWrites(ctx context.Context, tx *sql.Tx, f *field, change sqlschema.Change) (sqlschema.Findings, error) {
	rewrite, err := m.schema.PlanRewrite(ctx, tx, sqltable.SuppressLocking, change.To.Value, change.To.Token)
	if err != nil {
		return nil, err
	}
	_, found, err := m.access(f, change).Grants(ctx, tx, m.schema.Table)
	return append(triggerFindings(rewrite), found...), err
}

func triggerFindings(rewrite *sqltable.Rewrite) (found sqlschema.Findings) {
	for _, name := range rewrite.Suppressed {
		found.Add(sqlschema.Kept, name, "does not fire for the migration's own updates")
	}
	for _, name := range rewrite.Fired {
		found.Add(sqlschema.Blocked, name, "could change every row, and this role cannot suppress it; migrate as the table's owner")
	}
	return found
}

func (m *migrator) access(f *field, change sqlschema.Change) sqlschema.Access {
	access := sqlschema.Access{Column: change.From.Value, To: change.To, Catalog: m.schema.beside(catalogTable)}
	if tree := m.schema.tree(nil, f); f.index == POPE {
		access.Tree = []string{tree.nodes, tree.labels}
	}
	return access
}

func (m *migrator) grant(ctx context.Context, tx *sql.Tx, f *field, change sqlschema.Change) error {
	statements, found, err := m.access(f, change).Grants(ctx, tx, m.schema.Table)
	if err != nil {
		return err
	}
	return errors.Join(m.report(f, found...), sqltable.ExecAll(ctx, tx, statements...))
}

// replace makes a change whose new columns are filled. It plans again, since the schema may
// have changed before the table was locked.
func (m *migrator) replace(ctx context.Context, tx *sql.Tx, f *field, change sqlschema.Change) (*sqlschema.Plan, error) {
	if err := m.load(ctx, tx); err != nil {
		return nil, err
	}
	plan, err := m.inspect(ctx, tx, change)
	if err == nil {
		err = m.report(f, plan.Findings...)
	}
	if err == nil {
		err = m.grant(ctx, tx, f, change)
	}
	if err != nil {
		return nil, err
	}
	if err := plan.Apply(ctx, tx); err != nil {
		return nil, f.wrap(fmt.Errorf("column %q was kept: %w", change.From.Token, markDuplicate(err)))
	}
	return plan, nil
}
