package daemon

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/p2p"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/policy"
)

// admission sets who may connect, and where. *p2p.Host implements it.
type admission interface {
	SetClients(keys []ed25519.PublicKey) error
	SetNodes(nodes []p2p.Peer) error
	SetListen(addrs []string) error
}

// reload reads the cluster file and the policy again at every signal. A file that
// cannot be used changes nothing: a typing error must neither deny everything nor allow more.
func (d *process) reload(ctx context.Context, signals <-chan os.Signal, files *config.Node, host admission) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-signals:
		}
		if err := d.readRules(files, host); err != nil {
			d.log.Error("policy not read again in full; what could not be read is as before", zap.Error(err))
		}
	}
}

// readRules reads the nodes, the clients and the policy, which apply to all requests from then on.
// What clients have used of their limits stays counted.
//
// It goes on if the audit record cannot be written, as a restart does. A client that
// loses a right must lose it even when the disk is full. And what a client decrypts under
// a new right is recorded or refused by itself.
func (d *process) readRules(files *config.Node, host admission) error {
	d.reloading.Lock()
	defer d.reloading.Unlock()
	defer d.recheckRules(files)
	cluster, err := config.LoadCluster(files.Cluster)
	if err != nil {
		return err // with the clients from before, a new policy could give rights to a key that was replaced
	}
	running := d.control.Gate.Rules().Cluster
	if cluster.Name != running.Name {
		return fmt.Errorf("%w: %s is that of cluster %s, not of %s", config.ErrConfig, files.Cluster, cluster.Name, running.Name)
	}
	cluster, wrong := d.admitMembers(files, host, cluster)
	rights, err := files.LoadPolicy(files.Policy, cluster)
	if err != nil { // a client that was taken out of the cluster file is still to lose its access
		rights, wrong = d.control.Gate.Rules().Files.Policy, errors.Join(wrong, err)
	}
	return d.enforce(host, cluster, rights, wrong)
}

// admitMembers puts the nodes of a cluster file in force. If they are refused, it returns the
// reason, and the file's clients with the running nodes. Callers hold reloading.
func (d *process) admitMembers(files *config.Node, host admission, cluster *config.Cluster) (*config.Cluster, error) {
	running := d.control.Gate.Rules().Cluster
	err := d.setMembers(files, host, cluster)
	if err == nil {
		return cluster, nil
	}
	mixed := *cluster
	mixed.Members = running.Members
	mixed.MinThreshold = running.MinThreshold
	err = fmt.Errorf("%w: %s: its clients apply, but the nodes are unchanged: %w", config.ErrConfig, files.Cluster, err)
	d.refused = &memberRefusal{cluster, err}
	return &mixed, err
}

// enforce puts clients and rights in force, and records that. wrong says what else of the files
// could not be applied, and is part of the result. Callers hold reloading.
func (d *process) enforce(host admission, cluster *config.Cluster, rights *config.Policy, wrong error) error {
	running, rules := d.control.Gate.Rules().Cluster, d.rulesOf(cluster, rights)
	if err := host.SetClients(clientKeys(rules.Cluster)); err != nil {
		return errors.Join(wrong, err)
	}
	d.setRules(rules, byFile)
	clients, withRights := len(rules.Cluster.Clients), len(rules.Policy.Clients)
	if wrong == nil {
		d.log.Info("clients and policy read again", zap.Int("clients", clients), zap.Int("with_rights", withRights))
	}
	summary := fmt.Sprintf("clients: %d, with rights: %d", clients, withRights)
	if !cluster.SameMembers(running) {
		summary += fmt.Sprintf("; nodes changed, cluster hash %x", cluster.Hash())
	}
	if err := d.control.RecordCommand("policy", "", 0, summary); err != nil {
		d.log.Error("the new policy is in force, but not in the audit log", zap.Error(err))
	}
	return wrong
}

// readExpectedRules is readRules for a command that has edited the files. It applies all or
// nothing, so that the command can restore them after an error.
func (d *process) readExpectedRules(files *config.Node, host admission, want admin.ReloadRequest) error {
	d.reloading.Lock()
	defer d.reloading.Unlock()
	cluster, err := config.LoadCluster(files.Cluster)
	if err != nil {
		return err
	}
	rights, err := files.LoadPolicy(files.Policy, cluster)
	switch {
	case err != nil:
		return err
	case policy.Digest(rights) != want.Digest || fmt.Sprintf("%x", cluster.Hash()) != want.ClusterHash:
		return fmt.Errorf("it reads %s and %s, which lack the change; run the command with the node's settings, or restart the node", files.Cluster, files.Policy)
	}
	if err := d.setMembers(files, host, cluster); err != nil {
		return fmt.Errorf("%s: %w", files.Cluster, err)
	}
	rules := d.rulesOf(cluster, rights)
	if err := host.SetClients(clientKeys(rules.Cluster)); err != nil {
		return err
	}
	d.setRules(rules, byCommand)
	d.exportRuleFiles(ruleFiles{cluster: cluster, policy: rights})
	d.log.Info("configuration changed", zap.String("change", want.Summary))
	if err := d.control.RecordCommand("policy", "", 0, want.Summary); err != nil {
		d.log.Error("the new policy is in force, but not in the audit log", zap.Error(err))
	}
	return nil
}

// rulesOf lays the version of the access file that is in force over the node's files. Callers hold reloading.
func (d *process) rulesOf(cluster *config.Cluster, rights *config.Policy) *policy.Rules {
	return policy.Files{Cluster: cluster, Policy: rights}.Under(d.control.Gate.Rules().Approved)
}

// grantsPerLine of the longest kind fit the detail of an audit entry.
const grantsPerLine = 16

// setRules puts rules in force, and logs what they change. Object grants also have entries of their own.
func (d *process) setRules(rules *policy.Rules, cause accessCause) {
	changes := policy.ObjectChanges(d.control.Gate.Rules(), rules, time.Now())
	d.control.Gate.SetRules(rules)
	d.logAccess(cause)
	for some := range slices.Chunk(changes, grantsPerLine) {
		if err := d.control.RecordCommand("object-grants", "", 0, strings.Join(some, "; ")); err != nil {
			d.log.Error("object grants are in force, but not in the audit log", zap.Error(err))
			return
		}
	}
}

func clientKeys(cluster *config.Cluster) (keys []ed25519.PublicKey) {
	for name := range cluster.Clients {
		for _, key := range cluster.ActiveKeys(name) {
			keys = append(keys, key[:])
		}
	}
	return keys
}
