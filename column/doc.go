// Package column encrypts columns of SQLite and PostgreSQL tables and keeps them
// searchable. It works through [database/sql]; the caller chooses the driver. The [columns guide]
// has the steps.
//
// # Converting a column
//
// [Encrypt] converts a column, of an empty table or a full one. [Reindex] changes its index, and
// [Decrypt] converts it back. [Move] changes its keyset. [Check] lists the cells that do not open.
// An application that runs during the conversion sets [Config.Migrating].
//
// # Writing and querying
//
// [Open] returns a [Table]. Each value is an ordinary message object bound to its table, column and
// row, so decrypting it takes a quorum. That is also why a plain SQL upsert can destroy a value: use
// [Table.Upsert]. Searches use a token beside the value, computed locally under an index key that the
// quorum releases in Open. An application that writes its own SQL uses a [Codec].
//
// # Limits
//
// Every [Index] leaks something, and whoever holds an [Order] or [POPE] index key can read the
// indexed values without a quorum; see [choosing an index]. A hostile database cannot forge or move
// values, but it can hide rows, replace values by NULL, and return deleted rows or earlier values.
// It can forge the columns in [Config.Migrating] until a Table has seen their plaintext dropped.
//
// [columns guide]: https://github.com/tae/tae/blob/main/docs/columns.md
// [choosing an index]: https://github.com/tae/tae/blob/main/docs/columns.md#choosing-an-index
package column
