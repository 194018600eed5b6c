using System.Text.Json.Serialization;

namespace Membership.KeeperContract;

/// <summary>What the keeper says to the daemon. On the socket: one JSON object a line, named by its member <c>message</c>.</summary>
[JsonPolymorphic(TypeDiscriminatorPropertyName = "message")]
[JsonDerivedType(typeof(Holding), "holding")]
[JsonDerivedType(typeof(Running), "running")]
[JsonDerivedType(typeof(Stopped), "stopped")]
[JsonDerivedType(typeof(Rejected), "rejected")]
[JsonDerivedType(typeof(Leaving), "leaving")]
[JsonDerivedType(typeof(Seen), "seen")]
[JsonDerivedType(typeof(Troubled), "troubled")]
[JsonDerivedType(typeof(Possible), "possible")]
[JsonDerivedType(typeof(Probed), "probed")]
[JsonDerivedType(typeof(Powered), "powered")]
[JsonDerivedType(typeof(Guarded), "guarded")]
public abstract record KeeperEvent
{
    private KeeperEvent()
    {
    }

    /// <summary>Answer to hello: what is held, and how the last start of each name that is not held ended. Every later event comes after it.</summary>
    /// <param name="Version">Of the keeper; null: it is older than this member.</param>
    /// <param name="WatchdogMs">A watchdog is armed that resets this machine so long after its last feed, and that counts as proof; 0: none.</param>
    /// <param name="Fences">It knows <see cref="KeeperCommand.Power"/> and <see cref="KeeperCommand.Guard"/>.</param>
    public sealed record Holding(IReadOnlyList<KeptResource> Resources, string? Version = null, long WatchdogMs = 0, bool Fences = false) : KeeperEvent;

    /// <summary>The resource runs, and its check succeeded if it has one.</summary>
    public sealed record Running(string Name, ulong Hold) : KeeperEvent;

    /// <summary>Nothing of this start is left on the machine.</summary>
    /// <param name="Reason">A sentence for the operator.</param>
    /// <param name="Failed">Nobody had asked for it.</param>
    /// <param name="LeaseEnded">It was let go, or not begun, because the lease was over.</param>
    public sealed record Stopped(string Name, ulong Hold, string Reason, bool Failed, bool LeaseEnded) : KeeperEvent;

    /// <summary>The keeper is to end for good. It goes on until all that it holds was stopped, so that it can start elsewhere, or the daemon says <see cref="KeeperCommand.Leave"/>.</summary>
    public sealed record Leaving : KeeperEvent;

    /// <summary>Answer to <see cref="KeeperCommand.Look"/>. What was started or ended here meanwhile is not in it.</summary>
    /// <param name="Names">Of resources that run on this machine and that no cluster has started here.</param>
    /// <param name="Remarks">What else an operator should know of this machine; null: an older keeper does not say.</param>
    public sealed record Seen(ulong Number, IReadOnlyList<string> Names, IReadOnlyList<SeenRemark>? Remarks = null) : KeeperEvent;

    /// <summary>The resource is held, and does not simply run or end as it should; <see cref="Running"/> or <see cref="Stopped"/> says when that is over. Only for a daemon that says its version.</summary>
    /// <param name="Reason">A sentence for the operator.</param>
    public sealed record Troubled(string Name, ulong Hold, HeldTrouble Trouble, string Reason) : KeeperEvent;

    /// <summary>The last start of this resource failed or ended because the machine lacked something, a cable, an interface or a disk, and it has that again. Only for a daemon that says its version.</summary>
    public sealed record Possible(string Name, ulong Hold) : KeeperEvent;

    /// <summary>Answer to <see cref="KeeperCommand.Probe"/>.</summary>
    /// <param name="Succeeded">It ended with exit code 0 in time; null: it could not be run now, and nobody knows.</param>
    public sealed record Probed(ulong Number, bool? Succeeded) : KeeperEvent;

    /// <summary>Answer to <see cref="KeeperCommand.Power"/>.</summary>
    /// <param name="State">Of the machine, as its devices say after all that was done.</param>
    /// <param name="Reason">A sentence for the operator: what was done, or who did not answer and why.</param>
    /// <param name="Silent">Describes the devices that gave no status, or that report "off" although the node is not off; null if there are none.</param>
    public sealed record Powered(ulong Number, PowerState State, string Reason, string? Silent = null) : KeeperEvent;

    /// <summary>Answer to <see cref="KeeperCommand.Guard"/>.</summary>
    /// <param name="WatchdogMs">As in <see cref="Holding"/>.</param>
    /// <param name="Reason">A sentence for the operator: what is armed, or why nothing is, or why it is no proof.</param>
    public sealed record Guarded(long WatchdogMs, string Reason) : KeeperEvent;

    /// <summary>A line was not understood and had no effect.</summary>
    /// <param name="Reason">What was wrong with it.</param>
    public sealed record Rejected(string Reason) : KeeperEvent;
}

/// <summary>What the devices of a machine say of its power.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<PowerState>))]
public enum PowerState
{
    /// <summary>Nobody can say.</summary>
    [JsonStringEnumMemberName("unknown")]
    Unknown,

    /// <summary>It has power, or some of its supplies have.</summary>
    [JsonStringEnumMemberName("on")]
    On,

    /// <summary>It has none: all devices of one level say so.</summary>
    [JsonStringEnumMemberName("off")]
    Off,
}

/// <summary>One resource in <see cref="KeeperEvent.Holding"/>.</summary>
/// <param name="Hold">Of the start that it describes.</param>
/// <param name="Reason">A sentence for the operator.</param>
/// <param name="LeaseEnded">It is not held any more because the lease was over.</param>
/// <param name="Exclusive">As the keeper was told last that it must never run twice; null: an older keeper does not say, or nobody has told this one.</param>
public sealed record KeptResource(string Name, ulong Hold, HeldState State, string Reason, bool LeaseEnded, bool? Exclusive = null);

/// <summary>How far a start has come.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<HeldState>))]
public enum HeldState
{
    /// <summary>It waits for its predecessor, is being started, or its check has not succeeded yet.</summary>
    [JsonStringEnumMemberName("starting")]
    Starting,

    [JsonStringEnumMemberName("running")]
    Running,

    /// <summary>Something of it is still there.</summary>
    [JsonStringEnumMemberName("stopping")]
    Stopping,

    /// <summary>Nothing is left, as asked.</summary>
    [JsonStringEnumMemberName("stopped")]
    Stopped,

    /// <summary>Nothing is left, and nobody had asked for it.</summary>
    [JsonStringEnumMemberName("failed")]
    Failed,
}

/// <summary>Something on this machine that gets, or will get, in the way of a resource.</summary>
/// <param name="Name">Of the resource.</param>
/// <param name="Kind"><c>starts-by-itself</c>: the machine starts it too; <c>claimed</c>: another machine says that it has the address.</param>
/// <param name="Text">A sentence for the operator.</param>
/// <param name="Command">Ends it, typed on this machine; empty: no command does.</param>
public sealed record SeenRemark(string Name, string Kind, string Text, string Command);

/// <summary>What is wrong with a resource that is held.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<HeldTrouble>))]
public enum HeldTrouble
{
    /// <summary>It gives no answer: nobody can say whether it runs.</summary>
    [JsonStringEnumMemberName("unknown")]
    Unknown,

    /// <summary>Somebody else is starting it anew.</summary>
    [JsonStringEnumMemberName("starting")]
    Starting,

    /// <summary>It has failed, and something of it is still there.</summary>
    [JsonStringEnumMemberName("stopping")]
    Stopping,

    /// <summary>It cannot be stopped. That is tried again and again.</summary>
    [JsonStringEnumMemberName("stuck")]
    Stuck,
}
