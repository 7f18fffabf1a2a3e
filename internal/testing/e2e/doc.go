// Package e2e is the harness of the end-to-end tests, which run the commands as users do: with real
// processes, sockets and files. The tests are in the packages below it, one for each subject, and
// relative paths start from there. They need the build tag system.
package e2e
