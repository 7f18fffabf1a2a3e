package sqltable

import (
	"fmt"
	"testing"
)

var writingCode = map[string]string{
	`INSERT INTO audit.log (was) VALUES (old); insert into "A b" select new.*`:                      "[{audit log true} { a b false}]",
	`update only t as x set v = 1; MERGE INTO m USING s ON true WHEN MATCHED THEN UPDATE SET v = 1`: "[{ t true} { m false}]",
	"INSERT OR REPLACE INTO `t` VALUES (1) ON CONFLICT DO UPDATE SET v = 1":                         "[{ t false}]",
	`SELECT v INTO x FROM t FOR UPDATE; RAISE 'cannot insert into t'; /* update t set */`:           "[]",
	`IF tg_op = 'UPDATE' THEN EXECUTE format('UPDATE %I SET v = $1', name); END IF`:                 "[{ % true}]",
	`EXECUTE 'INSERT INTO history VALUES ($1)' USING new.v`:                                         "[{ history false}]",
	`/* update a set */* EXECUTE 'SELECT ''logs/*''; INSERT INTO t VALUES ($1)'`:                    "[{ t false}]",
	`REFRESH MATERIALIZED VIEW a; REFRESH MATERIALIZED VIEW CONCURRENTLY s.b`:                       "[{ a false} {s b false}]",
}

func TestWrites(t *testing.T) {
	for code, want := range writingCode {
		if got := fmt.Sprint(splitCode(code).writes()); got != want {
			t.Errorf("%s: %s, want %s", code, got, want)
		}
	}
}

// A write that follows other statements is found, whatever they are.
func FuzzWrites(f *testing.F) {
	for code := range writingCode {
		f.Add(code)
	}
	f.Fuzz(func(t *testing.T, code string) {
		words := append(splitCode(code), splitCode("; ; insert into last values (new)")...)
		writes := words.writes()
		if words.assigns(""); len(writes) == 0 || writes[len(writes)-1].name != "last" || !words.readsRows("t") {
			t.Errorf("%q: %v", code, writes)
		}
	})
}
