using Membership.Dlm;
using Membership.Quorum;

namespace Membership.Virtual;

/// <content>What programs do with locks, seen by one who sees all machines at the same instant.</content>
public sealed partial class World
{
    private readonly Dictionary<(string Name, LockMode Mode), (ulong Token, ILockProgram Program)> _lastTokens = [];

    /// <summary>Judges programs that contend for many locks; null: there are none.</summary>
    internal LockReferee? Referee { get; private set; }

    /// <summary>From here on programs of all machines contend for many locks.</summary>
    public void Contend(Contention contention)
    {
        Referee = new LockReferee(this);
        foreach (var host in Hosts) host.UseLocks(contention, Referee);
    }

    /// <summary>No program is frozen from here on.</summary>
    public void EndFreezes()
    {
        if (Referee is not { } referee) return;
        referee.Freezes = false;
        foreach (var worker in Hosts.SelectMany(static host => host.LockPrograms).OfType<Worker>()) worker.Wake();
    }

    /// <summary>All is calm from here on: whoever has a lock keeps it until it gives it back.</summary>
    public void BeginCalm()
    {
        if (Referee is { } referee) referee.IsCalm = true;
    }

    /// <summary>
    /// By the rules of the first daemons with locks both of two machines that can act alone may give one lock away. So may a pair in mode two-node as long as one of them goes by these rules, or did just now: the other one may have left that mode meanwhile.
    /// </summary>
    private bool MayAllGive(List<Host> hosts) =>
        hosts.TrueForAll(static host => host.Node is { Quorum: { ProtocolVersion: 0, QuorateAlone.Count: > 0 } })
        || (_options.Quorum is { Mode: QuorumMode.TwoNode } && hosts.Exists(host => host.ByFirstRulesUntil >= Now - FirstLeases));

    /// <summary>What was given by the first rules is over so long after them.</summary>
    private const long FirstLeases = 5_000_000_000;

    /// <summary>I44: who may act on a name does so beside nobody whom its mode keeps out. I45: its token is higher than that of all whom it kept out before; only where no disk is lost, and one side at a time is quorate.</summary>
    internal void CheckLock(Host host, ILockProgram program, string name, LockMode mode, ulong token)
    {
        if (LockProgram.HasSlots(name))
        {
            var holders = Hosts.SelectMany(other => other.LockPrograms.Where(holder => holder.Holds(name) is not null).Select(_ => other)).ToList();
            if (holders.Count > LockProgram.Slots && !MayAllGive(holders)) throw new PromiseBrokenException("I44", $"{holders.Count} programs have {name}, and {LockProgram.Slots} may");
            return;
        }

        foreach (var other in Hosts)
        {
            foreach (var holder in other.LockPrograms)
            {
                if (holder != program && holder.Holds(name) is { } held && !LockModes.AreCompatible(held, mode) && !MayAllGive([host, other]))
                    throw new PromiseBrokenException("I44", $"a program of node {host.Id} has {name} ({mode}) while one of node {other.Id} has it ({held})");
            }
        }

        CheckToken(host, program, name, mode, token);
    }

    /// <summary>I45, for a program that begins to act on a name beside nobody whom its mode keeps out.</summary>
    internal void CheckToken(Host host, ILockProgram program, string name, LockMode mode, ulong token)
    {
        if (!LockModes.HasFencingToken(mode)) return;
        foreach (var earlier in Enum.GetValues<LockMode>())
        {
            if (Words is null || LockModes.AreCompatible(earlier, mode) || !_lastTokens.TryGetValue((name, earlier), out var last)) continue;
            if (token < last.Token || (token == last.Token && last.Program != program)) throw new PromiseBrokenException("I45", $"a program of node {host.Id} has {name} ({mode}) with token {token:x} after one that had it ({earlier}) with {last.Token:x}");
        }

        if (_lastTokens.GetValueOrDefault((name, mode)).Token <= token) _lastTokens[(name, mode)] = (token, program);
    }
}
