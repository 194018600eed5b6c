using Membership.Dlm;
using Membership.Links;

namespace Membership.Virtual;

/// <content>Checks the lock invariants with a global view of all hosts at the same instant.</content>
public sealed partial class SimulatedCluster
{
    private readonly Dictionary<(string Name, LockMode Mode), (ulong Token, ISimulatedLockClient Program)> _lastFencingTokens = [];

    /// <summary>The checker for clients that contend for many locks, or null if the run has no such clients.</summary>
    internal LockInvariantChecker? LockChecker { get; private set; }

    /// <summary>The host of the client that has most recently begun to use a lock.</summary>
    internal SimulatedHost? LastLockHolder { get; private set; }

    /// <summary>The sessions that an operator has revoked, by node and number.</summary>
    internal HashSet<(NodeId Node, uint Number)> RevokedLockSessions { get; } = [];

    /// <summary>Starts clients on all hosts that contend for many locks.</summary>
    public void StartLockContention(LockContentionOptions contention)
    {
        LockChecker = new LockInvariantChecker(this);
        foreach (var host in Hosts) host.StartLockClients(contention, LockChecker);
    }

    /// <summary>Wakes all frozen lock clients and prevents further freezes.</summary>
    public void WakeFrozenLockClients()
    {
        if (LockChecker is not { } checker) return;
        checker.AllowsFreezes = false;
        foreach (var worker in Hosts.SelectMany(static host => host.LockClients).OfType<ContendingLockClient>()) worker.EndFreeze();
    }

    /// <summary>Marks the start of the fault-free phase, in which a client must keep its locks until it releases them.</summary>
    public void BeginFaultFreePhase()
    {
        if (LockChecker is { } checker) checker.IsFaultFree = true;
    }

    /// <summary>
    /// Checks I44: no other client holds the lock in a conflicting mode. Also checks I45: the fencing token exceeds that of all
    /// earlier conflicting holders.
    /// </summary>
    internal void CheckLockExclusion(SimulatedHost host, ISimulatedLockClient client, string name, LockMode mode, ulong token)
    {
        if (Exemptions.VoidsLeases) return;
        if (RandomLockClient.IsSemaphore(name))
        {
            var holders = Hosts
                .SelectMany(other => other.LockClients.Where(holder => holder.GetHeldMode(name) is not null).Select(_ => other))
                .ToList();
            if (holders.Count > RandomLockClient.SemaphoreSlotCount)
                throw new InvariantViolationException(
                    "I44", $"{holders.Count} clients hold {name}, but the limit is {RandomLockClient.SemaphoreSlotCount}");
            return;
        }

        foreach (var other in Hosts)
        {
            foreach (var holder in other.LockClients)
            {
                if (holder != client && holder.GetHeldMode(name) is { } held && !LockModes.AreCompatible(held, mode))
                    throw new InvariantViolationException(
                        "I44", $"a client on node {host.Id} holds {name} ({mode}) while a client on node {other.Id} holds it ({held})");
            }
        }

        CheckFencingToken(host, client, name, mode, token);
    }

    /// <summary>Checks I45 (fencing tokens increase) for a client that starts to use a lock with no conflicting holder.</summary>
    internal void CheckFencingToken(SimulatedHost host, ISimulatedLockClient client, string name, LockMode mode, ulong token)
    {
        LastLockHolder = host;
        if (!LockModes.HasFencingToken(mode)) return;
        foreach (var earlier in Enum.GetValues<LockMode>())
        {
            if (CommandDurabilityChecker is null || Exemptions.VoidsTokenOrder || LockModes.AreCompatible(earlier, mode)
                || !_lastFencingTokens.TryGetValue((name, earlier), out var last))
                continue;
            if (token < last.Token || (token == last.Token && last.Program != client))
                throw new InvariantViolationException(
                    "I45",
                    $"a client on node {host.Id} holds {name} ({mode}) with token {token:x}, but an earlier holder ({earlier}) had token "
                    + $"{last.Token:x}");
        }

        if (_lastFencingTokens.GetValueOrDefault((name, mode)).Token <= token) _lastFencingTokens[(name, mode)] = (token, client);
    }
}
