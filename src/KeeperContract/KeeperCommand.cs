using System.Text.Json.Serialization;

namespace Membership.KeeperContract;

/// <summary>What the daemon says to its keeper. On the socket: one JSON object a line, named by its member <c>message</c>.</summary>
[JsonPolymorphic(TypeDiscriminatorPropertyName = "message")]
[JsonDerivedType(typeof(Hello), "hello")]
[JsonDerivedType(typeof(Start), "start")]
[JsonDerivedType(typeof(Stop), "stop")]
[JsonDerivedType(typeof(Leave), "leave")]
[JsonDerivedType(typeof(Seek), "seek")]
[JsonDerivedType(typeof(Look), "look")]
[JsonDerivedType(typeof(Announce), "announce")]
[JsonDerivedType(typeof(Probe), "probe")]
[JsonDerivedType(typeof(Power), "power")]
[JsonDerivedType(typeof(Guard), "guard")]
public abstract record KeeperCommand
{
    private KeeperCommand()
    {
    }

    /// <summary>The first line of a connection; answered by <see cref="KeeperEvent.Holding"/>. From now on the keeper obeys this connection alone and closes an older one.</summary>
    /// <param name="Node">Name of the node, for the keeper's log.</param>
    /// <param name="Boot">Names this run of the daemon, for the keeper's log.</param>
    /// <param name="Version">Of the daemon; null: it is older than this member, and knows of no <see cref="KeeperEvent.Leaving"/>.</param>
    public sealed record Hello(string Node, string Boot, string? Version = null) : KeeperCommand;

    /// <summary>Start a resource, after whatever runs under this name with another hold has been stopped.</summary>
    /// <remarks>
    /// Answered by <see cref="KeeperEvent.Running"/> or <see cref="KeeperEvent.Stopped"/>. The same start again is answered again and starts nothing: a hold that has ended stays ended.
    /// </remarks>
    /// <param name="Name">1 to 64 of a-z, A-Z, 0-9, '-', '_', '.'.</param>
    /// <param name="Hold">Names this start; never used twice.</param>
    /// <param name="Type">Which class of the keeper acts, as <c>process</c>.</param>
    /// <param name="Settings">For that class alone: the text of a JSON object.</param>
    /// <param name="StopTimeoutMs">How long it may take to stop before it is killed, in milliseconds.</param>
    /// <param name="Breaks"><see cref="LeasePage.Breaks"/> as the node gave the order: a keeper that was frozen and reads it later may have another lease by then, and another node the resource. Null: an older daemon does not say.</param>
    /// <param name="Exclusive">It must never run twice: while something of it is left after the lease, a watchdog is not fed. Null: an older daemon does not say, and it counts as true. The same start ordered again changes this and nothing else.</param>
    public sealed record Start(string Name, ulong Hold, string Type, [property: JsonConverter(typeof(JsonTextConverter))] string Settings, long StopTimeoutMs, long? Breaks = null, bool? Exclusive = null) : KeeperCommand;

    /// <summary>Stop what was started with this hold; answered by <see cref="KeeperEvent.Stopped"/> when nothing of it is left, also when there was nothing.</summary>
    /// <param name="Name">As in <see cref="Start"/>.</param>
    /// <param name="Hold">Of that start.</param>
    /// <param name="StopTimeoutMs">How long it may take: the files may have changed since the start. Null: as was said there.</param>
    public sealed record Stop(string Name, ulong Hold, long? StopTimeoutMs = null) : KeeperCommand;

    /// <summary>Answer to <see cref="KeeperEvent.Leaving"/>: no further stop comes. What is still held stays as it is, because an operator wants it so.</summary>
    public sealed record Leave : KeeperCommand;

    /// <summary>The next <see cref="Look"/> is for this resource too.</summary>
    /// <param name="Name">As in <see cref="Start"/>, like the next two.</param>
    public sealed record Seek(string Name, string Type, [property: JsonConverter(typeof(JsonTextConverter))] string Settings) : KeeperCommand;

    /// <summary>Look which of the resources that were named since the last look run on this machine though this keeper does not hold them. Answered by <see cref="KeeperEvent.Seen"/>; not at all while an earlier look goes on.</summary>
    /// <param name="Number">Names this look.</param>
    public sealed record Look(ulong Number) : KeeperCommand;

    /// <summary>A node that may have had the addresses of this machine is in the view again, or has left it: what is here tells the network so anew. Not for a keeper that says no version.</summary>
    public sealed record Announce : KeeperCommand;

    /// <summary>Run a command that speaks for this machine; answered by <see cref="KeeperEvent.Probed"/>, in any order. Only for a keeper that says its version.</summary>
    /// <param name="Number">Names this run.</param>
    /// <param name="Command">A program by its absolute path, and its arguments.</param>
    /// <param name="TimeoutMs">After so many milliseconds it has failed and is killed.</param>
    public sealed record Probe(ulong Number, IReadOnlyList<string> Command, long TimeoutMs) : KeeperCommand;

    /// <summary>Ask the power devices of another machine, or have them switch it; answered by <see cref="KeeperEvent.Powered"/>. Whatever the lease no longer covers is ended, also in the middle of it. Only for a keeper that <see cref="KeeperEvent.Holding.Fences"/>.</summary>
    /// <param name="Number">Names this order.</param>
    /// <param name="Node">Name of that machine's node, for the log.</param>
    /// <param name="Action">What is to be done.</param>
    /// <param name="Levels">Alternatives, the dearest first. All devices of one level belong together: a machine with two supplies is off when both are.</param>
    /// <param name="Until">When it is over, on the clock of <see cref="LeasePage.Now"/>: a keeper that was frozen must not switch off a machine that is back since.</param>
    /// <param name="Breaks"><see cref="LeasePage.Breaks"/> as the node gave the order: a keeper that reads it under a later lease does nothing. Null: an operator asks, and it needs no lease.</param>
    /// <param name="Hurries">Of a question: somebody waits for that machine. When one level has said "on", those that are slower count no more; else all are heard, so that a device that does not answer is found before it is needed.</param>
    public sealed record Power(ulong Number, string Node, PowerAction Action, IReadOnlyList<IReadOnlyList<PowerDevice>> Levels, long Until, long? Breaks = null, bool Hurries = false) : KeeperCommand;

    /// <summary>Arm this watchdog, or the one that is armed no longer; answered by <see cref="KeeperEvent.Guarded"/>, also when that changes later. Only for a keeper that <see cref="KeeperEvent.Holding.Fences"/>.</summary>
    /// <param name="Device">Its path; null: none.</param>
    /// <param name="IsTrusted">It counts as proof though the kernel alone keeps its time, or the machine can be paused.</param>
    public sealed record Guard(string? Device, bool IsTrusted) : KeeperCommand;
}

/// <summary>What becomes of the power of a machine.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<PowerAction>))]
public enum PowerAction
{
    /// <summary>Nothing: it is only asked for.</summary>
    [JsonStringEnumMemberName("status")]
    Status,

    /// <summary>It is switched off, and asked for its status after that.</summary>
    [JsonStringEnumMemberName("off")]
    Off,

    /// <summary>It is switched on.</summary>
    [JsonStringEnumMemberName("on")]
    On,
}

/// <summary>One device that cuts the power of a machine.</summary>
/// <param name="Agent">Program that speaks to it, as <c>fence_ipmilan</c>.</param>
/// <param name="Parameters">By the names that the agent's metadata gives them.</param>
/// <param name="SecretFile">What the agent is to take as <c>password</c>; null: it needs none.</param>
/// <param name="TimeoutMs">All that one order does with it takes no longer, in milliseconds: the agent is ended then, and has failed.</param>
public sealed record PowerDevice(string Agent, IReadOnlyDictionary<string, string> Parameters, string? SecretFile, long TimeoutMs)
{
    /// <summary>Further parameters whose values the keeper reads from files: the path of each, by parameter name.</summary>
    public IReadOnlyDictionary<string, string>? SecretFiles { get; init; }

    /// <summary>Names of those <see cref="Parameters"/> whose values are masked in the agent's output.</summary>
    public IReadOnlyList<string>? SecretParameters { get; init; }

    /// <summary>Names of those <see cref="Parameters"/> that would falsify a status query, and are left out of it.</summary>
    public IReadOnlyList<string>? NotForStatus { get; init; }

    /// <summary>Why the agent must not be run, so that the device's state is always unknown; null for a usable device.</summary>
    public string? Refusal { get; init; }
}
