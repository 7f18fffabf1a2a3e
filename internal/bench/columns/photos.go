package columns

import (
	"context"
	"fmt"
	"slices"

	"github.com/tae/tae/column"
	"github.com/tae/tae/column/pope"
)

// A script repeats some insertions followed by some queries.
type script struct {
	rounds, inserts, queries int
	fixed                    bool // the same queries in every round
}

var scripts = map[string]script{"A": {3000, 10, 1, false}, "B": {300, 100, 5, false}, "C": {300, 100, 5, true}, "D": {30, 1000, 50, false}}

// A facet is something to search photos by, with values from 0 to size-1.
type facet struct {
	name         string
	size, widest int64
}

var (
	photoFacets = []facet{{"year", 27, 9}, {"month", 12, 4}, {"hour", 24, 8}, {"location", 42, 1}}
	tagFacet    = facet{"tag", 14, 1}
)

type photoCondition struct {
	facet
	low, high int64
}

type album struct {
	*run
	key          *pope.Key
	photos, tags *table
	inserts      Measurement
	tagging      Measurement
	stage        Stage
}

func (r *run) photos(ctx context.Context) error {
	a, err := r.newAlbum(ctx)
	if err != nil {
		return err
	}
	s, searches := scripts[r.Script], Measurement{Name: "photos: query of script " + r.Script}
	rounds, queries := r.scaled(s.rounds), make([][]photoCondition, s.queries)
	for round := 1; round <= rounds; round++ {
		r.Progress(int64(round), int64(rounds), "photos")
		if err := a.add(ctx, s.inserts); err != nil {
			return err
		}
		for i := range queries {
			if !s.fixed || queries[i] == nil {
				queries[i] = a.newQuery()
			}
			if err := a.search(ctx, queries[i]); err != nil {
				return err
			}
		}
		if slices.Contains([]int{rounds / 30, rounds / 10, rounds / 5, rounds / 3, rounds * 3 / 5, rounds}, round) {
			a.endStage(&searches)
			if err := r.analyze(ctx); err != nil {
				return err
			}
		}
	}
	r.report.Measurements = append(r.report.Measurements, a.inserts, a.tagging, searches)
	return nil
}

func (r *run) newAlbum(ctx context.Context) (*album, error) {
	key, err := pope.NewKey(randomKey())
	if err != nil {
		return nil, err
	}
	a := &album{run: r, key: key, photos: &table{name: "photos"}, tags: &table{name: "tags", references: []string{"photos"}}}
	a.inserts.Name, a.tagging.Name = "photos: single-row insert, four indexes", "photos: tag insert, batched"
	for t, facets := range map[*table][]facet{a.photos: photoFacets, a.tags: {tagFacet}} {
		for _, f := range facets {
			t.attributes = append(t.attributes, attribute{f.name, column.Int, column.POPE})
		}
		t.publish = func(position int, value any) any {
			if position <= len(t.references) {
				return value
			}
			return []byte(key.Label([]byte{byte(value.(int64))}))
		}
		if err := r.createAll(ctx, t); err != nil {
			return nil, err
		}
	}
	return a, nil
}

func (a *album) endStage(total *Measurement) {
	for arm := range arms {
		*total.Seconds.of(arm) += *a.stage.Seconds.of(arm)
	}
	total.Count += a.stage.Queries
	a.stage.Photos = a.inserts.Count
	a.report.Stages, a.stage = append(a.report.Stages, a.stage), Stage{}
}

func (a *album) add(ctx context.Context, count int) error {
	var photos, tags [][]any
	for range count {
		a.inserts.Count++
		photo := []any{int64(a.inserts.Count)}
		for _, f := range photoFacets {
			photo = append(photo, a.random.Int64N(f.size))
		}
		photos = append(photos, photo)
		for _, tag := range a.random.Perm(int(tagFacet.size))[:1+a.random.IntN(9)] {
			a.tagging.Count++
			tags = append(tags, []any{int64(a.tagging.Count), photo[0], int64(tag)})
		}
	}
	if err := a.inserts.Seconds.each(func(arm arm) error { return a.insertEach(ctx, a.photos, arm, photos) }); err != nil {
		return err
	}
	return a.tagging.Seconds.each(func(arm arm) error { return a.insertAll(ctx, a.tags, arm, tags) })
}

func (a *album) newQuery() (query []photoCondition) {
	facets := append(slices.Clone(photoFacets), tagFacet)
	for _, i := range a.random.Perm(len(facets))[:1+a.random.IntN(2)] {
		f := facets[i]
		span := a.random.Int64N(f.widest)
		low := a.random.Int64N(f.size - span)
		query = append(query, photoCondition{f, low, low + span})
	}
	return query
}

// search evaluates each condition by itself and intersects the results, in every arm.
func (a *album) search(ctx context.Context, query []photoCondition) error {
	var found [arms][]int64
	a.stage.Queries++
	err := a.stage.Seconds.each(func(arm arm) error {
		hits := make([]uint8, a.inserts.Count+1)
		for _, c := range query {
			err := a.find(ctx, arm, c, func(id int64) {
				if hits[id]++; int(hits[id]) == len(query) {
					found[arm] = append(found[arm], id)
				}
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	for _, ids := range found {
		if slices.Sort(ids); err == nil && !slices.Equal(ids, found[plaintext]) {
			return errDisagree
		}
	}
	return err
}

func (a *album) find(ctx context.Context, arm arm, c photoCondition, visit func(id int64)) error {
	t, id := a.photos, "id"
	if c.facet == tagFacet {
		t, id = a.tags, "photos"
	}
	statement := fmt.Sprintf("SELECT %s, %s FROM %s", id, c.name, a.name(t, arm))
	switch arm {
	case plaintext:
		rows, err := a.query(ctx, statement+" WHERE "+c.name+" BETWEEN $1 AND $2", c.low, c.high)
		for _, row := range rows {
			visit(row[0].(int64))
		}
		return err
	case published:
		return a.findPublished(ctx, statement, c, visit)
	}
	result, err := t.encrypted.Select(ctx, column.Query{Columns: []string{id, c.name}, Where: between(c.name, c.low, c.high)})
	if err != nil {
		return err
	}
	a.stage.Compared += result.Compared
	for _, row := range result.Rows {
		visit(row[id].(int64))
	}
	return nil
}

// findPublished is POPE with the published working size of 10^7: the root never splits, so
// the oracle compares every label with the bounds.
func (a *album) findPublished(ctx context.Context, statement string, c photoCondition, visit func(id int64)) error {
	rows, err := a.query(ctx, statement)
	if err != nil {
		return err
	}
	labels := make([]pope.Label, len(rows))
	for i, row := range rows {
		labels[i] = row[1].([]byte)
	}
	a.stage.ComparedPublished += len(labels) + 2
	parts, err := a.key.Partition(ctx, []pope.Label{a.key.Lower([]byte{byte(c.low)}), a.key.Upper([]byte{byte(c.high)})}, labels)
	for i, part := range parts {
		if part == 1 {
			visit(rows[i][0].(int64))
		}
	}
	return err
}
