using Membership.Dlm;
using Membership.Quorum;

namespace Membership.Virtual;

/// <content>Checks the lock invariants with a global view of all hosts at the same instant.</content>
public sealed partial class World
{
    private readonly Dictionary<(string Name, LockMode Mode), (ulong Token, ILockProgram Program)> _lastTokens = [];

    /// <summary>The checker for clients that contend for many locks, or null if the run has no such clients.</summary>
    internal LockReferee? Referee { get; private set; }

    /// <summary>Starts clients on all hosts that contend for many locks.</summary>
    public void Contend(Contention contention)
    {
        Referee = new LockReferee(this);
        foreach (var host in Hosts) host.UseLocks(contention, Referee);
    }

    /// <summary>Wakes all frozen lock clients and prevents further freezes.</summary>
    public void EndFreezes()
    {
        if (Referee is not { } referee) return;
        referee.Freezes = false;
        foreach (var worker in Hosts.SelectMany(static host => host.LockPrograms).OfType<Worker>()) worker.Wake();
    }

    /// <summary>Marks the start of the fault-free phase, in which a client must keep its locks until it releases them.</summary>
    public void BeginCalm()
    {
        if (Referee is { } referee) referee.IsCalm = true;
    }

    /// <summary>
    /// Returns true if the hosts may legitimately grant the same lock twice. Under protocol version 0, two nodes that are each quorate alone may both grant it.
    /// So may a two-node cluster while one node uses version 0 or recently did, because the other node may have left two-node mode meanwhile.
    /// </summary>
    private bool MayAllGive(List<Host> hosts) =>
        hosts.TrueForAll(static host => host.Node is { Quorum: { ProtocolVersion: 0, QuorateAlone.Count: > 0 } })
        || (_options.Quorum is { Mode: QuorumMode.TwoNode } && hosts.Exists(host => host.ByFirstRulesUntil >= Now - FirstLeases));

    /// <summary>The time in nanoseconds after the last use of protocol version 0 by which all locks granted under it have expired.</summary>
    private const long FirstLeases = 5_000_000_000;

    /// <summary>Checks I44: no other client holds the lock in a conflicting mode. Also checks I45, if no disk is lost and only one partition at a time is quorate: the fencing token exceeds that of all earlier conflicting holders.</summary>
    internal void CheckLock(Host host, ILockProgram program, string name, LockMode mode, ulong token)
    {
        if (LockProgram.HasSlots(name))
        {
            var holders = Hosts.SelectMany(other => other.LockPrograms.Where(holder => holder.Holds(name) is not null).Select(_ => other)).ToList();
            if (holders.Count > LockProgram.Slots && !MayAllGive(holders)) throw new PromiseBrokenException("I44", $"{holders.Count} clients hold {name}, but the limit is {LockProgram.Slots}");
            return;
        }

        foreach (var other in Hosts)
        {
            foreach (var holder in other.LockPrograms)
            {
                if (holder != program && holder.Holds(name) is { } held && !LockModes.AreCompatible(held, mode) && !MayAllGive([host, other]))
                    throw new PromiseBrokenException("I44", $"a client on node {host.Id} holds {name} ({mode}) while a client on node {other.Id} holds it ({held})");
            }
        }

        CheckToken(host, program, name, mode, token);
    }

    /// <summary>Checks I45 (fencing tokens increase) for a client that starts to use a lock with no conflicting holder.</summary>
    internal void CheckToken(Host host, ILockProgram program, string name, LockMode mode, ulong token)
    {
        if (!LockModes.HasFencingToken(mode)) return;
        foreach (var earlier in Enum.GetValues<LockMode>())
        {
            if (Words is null || LockModes.AreCompatible(earlier, mode) || !_lastTokens.TryGetValue((name, earlier), out var last)) continue;
            if (token < last.Token || (token == last.Token && last.Program != program)) throw new PromiseBrokenException("I45", $"a client on node {host.Id} holds {name} ({mode}) with token {token:x}, but an earlier holder ({earlier}) had token {last.Token:x}");
        }

        if (_lastTokens.GetValueOrDefault((name, mode)).Token <= token) _lastTokens[(name, mode)] = (token, program);
    }
}
