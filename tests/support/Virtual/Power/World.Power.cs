using Membership.Links;

namespace Membership.Virtual;

/// <content>Who may switch off whom, seen by one who sees all machines at the same instant.</content>
public sealed partial class World
{
    /// <summary>A node that has run for so long may switch off whom it has never met, by its own clock, which may be fast.</summary>
    private const long StrangersComeWithin = 100_000_000_000;

    private readonly SortedSet<NodeId> _unwanted = [];

    internal PowerHabits? Power => _options.Power;

    public PowerTally PowerTally => new(Hosts.Sum(static host => host.TimesSwitchedOff), Hosts.Sum(static host => host.TimesReset), Hosts.Sum(static host => host.Keeper.TimesStuck));

    /// <summary>Until a machine that has power again has a daemon.</summary>
    public long BootMax => Power?.BootMax ?? 0;

    /// <summary>Devices do what they say, and all that is to stop does.</summary>
    internal bool IsPowerCalm { get; private set; }

    /// <summary>From here on devices do what they say, and all that is to stop does.</summary>
    public void CalmPower()
    {
        IsPowerCalm = true;
        foreach (var host in Hosts)
        {
            host.Outlets?.Mend();
            host.Keeper.Free();
        }
    }

    /// <summary>An operator says that a machine is to be off: nobody has to wait for it.</summary>
    public void NoteUnwanted(NodeId node) => _unwanted.Add(node);

    /// <summary>Of some machine an operator has said so, at some time.</summary>
    public bool WasAnyUnwanted => _unwanted.Count > 0;

    /// <summary>Of this one.</summary>
    public bool WasUnwanted(NodeId node) => _unwanted.Contains(node);

    /// <summary>One side at a time can be quorate: whoever gives something to a machine knows that it is about to be switched off (I57).</summary>
    public bool KnowsWhoGoes { get; set; }

    /// <summary>
    /// A node has its keeper switch off another machine. I53: not the one that switched it off itself, before the two have met again: else each would come back and switch off the other, in turn for ever.
    /// I55: only where something that must never run twice waits for it, or could not end there; or where it can act alone.
    /// </summary>
    internal void CheckShot(Host by, Host target)
    {
        if (WasUnwanted(target.Id)) return;
        if (by.HasNotMetSince(target) && Now - by.StartedMachineAt < StrangersComeWithin)
            throw new PromiseBrokenException("I53", $"node {by.Id} switches node {target.Id} off, which had done the same to it, and the two have not met since");
        if (by.Node!.Quorum.QuorateAlone.Contains(target.Id)) return;   // not null: it says so
        if (!by.NeededSince(Now - (long)(Power!.OffWithin * 3).TotalNanoseconds)) throw new PromiseBrokenException("I55", $"node {by.Id} switches node {target.Id} off, and nothing waits for that");   // not null: there are devices
    }

    /// <summary>I54: somebody is left to switch the others on again.</summary>
    internal void CheckSwitchedOff(Host by, Host target)
    {
        if (Hosts.All(static host => host.IsSwitchedOff)) throw new PromiseBrokenException("I54", $"node {by.Id} had node {target.Id} switched off, and all machines are off by now");
    }
}
