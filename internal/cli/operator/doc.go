// Package operator has the decisions of tae-node's commands: which proposal to approve, when to stop
// waiting for the other members, and when to ask the operator. It reaches the running node through
// package admin, and its errors carry their exit codes.
//
// Every wait is a call of [Poll], and every prompt a call of [Terminal.Confirm]. The decisions are
// functions of a node's status, with table tests here; internal/testing/e2e runs the commands.
package operator
