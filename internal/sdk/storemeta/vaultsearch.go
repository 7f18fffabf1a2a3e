package storemeta

// Reasons for which a search for Vault's values cannot examine an item.
const (
	ReasonArchived   = "archived, not searched; restore it and check again"
	ReasonHeaderList = "a header list, which does not show Vault's values; run this command at the storage party"
)
