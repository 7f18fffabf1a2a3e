// Package requests tests how simulated clusters serve clients: modes, grants, checks, limits,
// audit logs, metrics and the handling of secrets.
package requests
