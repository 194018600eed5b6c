using System.Security.Cryptography;
using Membership.Distribution;
using Membership.Links;
using Membership.Node;

namespace Membership.Virtual;

/// <summary>Rotates the key of a simulated cluster as an operator would, and checks I85.</summary>
internal sealed class VirtualKeyRotation(SimulatedCluster world)
{
    private readonly Dictionary<string, (SimulatedHost Host, int Generation)?> _ids = [];   // null once it has a result

    /// <summary>The hosts that are in no configuration, and are therefore left behind.</summary>
    public HashSet<SimulatedHost> Removed { get; } = [];

    public ApplyResult? LastResult { get; private set; }

    public bool IsInProgress => _ids.Values.Any(static each => each is var (host, generation) && host.DaemonGeneration == generation);

    public void Begin(SimulatedHost host) =>
        Request(host, "key rotation", (node, id, secret) => node.RotateKey(host.LocalTime, id, _ => secret, host));

    /// <summary>Asks whether all members accept the host's active key.</summary>
    public void Offer(SimulatedHost host) =>
        Request(host, "key offer", (node, id, _) => node.OfferKey(host.LocalTime, id, host.Keys.Single(static key => key.Active).Id, host));

    /// <summary>Returns false if the result is not that of a rotation.</summary>
    public bool TryFinish(SimulatedHost host, ApplyResult result)
    {
        if (!_ids.ContainsKey(result.Digest)) return false;
        _ids[result.Digest] = null;
        world.WriteTraceLine(host, $"key rotation {result.Digest[..8]}: {result.Outcome} {result.Reason}");
        LastResult = result;
        return true;
    }

    /// <summary>Every node must accept the key of every other, whichever of them restarts.</summary>
    public void Check()
    {
        var rings = world.Hosts.Except(Removed)
            .SelectMany(static host => new[] { (host.Id, Keys: host.Keys), (host.Id, Keys: host.KeyFile) });
        foreach (var (sender, active) in rings.Select(static each => (each.Id, each.Keys.Single(static key => key.Active))))
        {
            foreach (var (receiver, _) in rings.Where(
                each => each.Keys.Count > ClusterKey.KeysMax || !each.Keys.Any(key => Decrypts(key, active))))
                throw new InvariantViolationException("I85", $"node {receiver} does not accept key {active.Id} of node {sender}");
        }
    }

    private void Request(SimulatedHost host, string what, Action<MembershipNode, string, byte[]> begin) =>
        host.DeliverToNode(host.DaemonGeneration, node =>
        {
            var secret = SHA256.HashData(BitConverter.GetBytes(_ids.Count));
            var id = Convert.ToHexStringLower(secret);
            _ids.Add(id, (host, host.DaemonGeneration));
            LastResult = null;
            world.WriteTraceLine(host, $"begins {what} {id[..8]}");
            begin(node, id, secret);
        });

    private static bool Decrypts(ClusterKey key, ClusterKey active) =>
        key.Id == active.Id && !key.IsRetired && key.Secret.AsSpan().SequenceEqual(active.Secret);
}
