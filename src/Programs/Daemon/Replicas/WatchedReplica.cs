using System.Globalization;
using Membership.Client.Replicas;
using Membership.Daemon.Locks;

namespace Membership.Daemon.Replicas;

/// <summary>A local process that has joined the group of a replicated state.</summary>
/// <param name="Name">The name of the group, which is also that of the state's checkpoint.</param>
/// <param name="Label">The label of the process's session, which names its replica.</param>
/// <param name="OwnId">The process's id in its own namespace.</param>
internal sealed record WatchedReplica(string Name, string Label, uint OwnId, ClientProcesses Processes)
{
    /// <summary>Parses the result of <see cref="ToLine"/>. Returns null for any other text.</summary>
    public static WatchedReplica? Parse(string line) =>
        line.Split('\t') is [var name, var label, var id, var hex] && uint.TryParse(id, CultureInfo.InvariantCulture, out var ownId)
        && hex.Length % 2 == 0 && hex.All(char.IsAsciiHexDigit) && ClientProcesses.Parse(Convert.FromHexString(hex)) is { } processes
            ? new WatchedReplica(name, label, ownId, processes)
            : null;

    /// <summary>Neither a name nor a label contains control characters.</summary>
    public string ToLine() =>
        string.Create(CultureInfo.InvariantCulture, $"{Name}\t{Label}\t{OwnId}\t{Convert.ToHexString(Processes.ToBytes())}");

    /// <summary>Returns this replica's entry. That of a process behind a relay does not match: a relay's exit proves nothing.</summary>
    public ReplicaEntry? FindIn(ReplicaRecord record) => record.Holders.FirstOrDefault(replica =>
        ReplicaNames.GetLabel(replica.Id) == Label && replica.Process.Id == OwnId
        && (uint)replica.Process.StartTicks == Processes.Client.Ticks);
}
