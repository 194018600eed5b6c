using System.Globalization;
using System.Text.Json.Serialization;
using Membership.Cli.Groups;
using Membership.V1;

namespace Membership.Cli.Locks;

/// <summary>A lock with its holders and waiters. The value is written in base64.</summary>
internal record LockJson(
    string Name, IEnumerable<LockClientJson> Holders, IEnumerable<LockClientJson> Waiting, ReadOnlyMemory<byte> Value, bool InDoubt,
    bool SlotConflict)
{
    public static LockJson From(LockStatus status, Dictionary<uint, string> names) => new(
        status.Name, status.Holders.Select(entry => LockClientJson.From(entry, names)),
        status.Waiting.Select(entry => LockClientJson.From(entry, names)), status.Value.Memory, status.InDoubt,
        Client.LockSnapshot.FromProto(status, isCurrent: true).HasSlotConflict);
}

/// <summary>A client that holds a lock or waits for it.</summary>
/// <param name="Wants">The mode to which a holder is converting.</param>
/// <param name="TokenText">The fencing token as a string, because jq and JavaScript round large numbers.</param>
/// <param name="LeaseMs">The client's chosen lease or restart lease.</param>
/// <param name="Reserved">True if the holder has no session, and keeps the lock under that lease.</param>
/// <param name="ReservedMs">The time until a reserved lock is released.</param>
internal sealed record LockClientJson(
    string Node,
    uint Session,
    string Mode,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Wants,
    ulong Token,
    string TokenText,
    uint Slots,
    bool Keeps,
    bool Lost,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] bool? Election,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] ClientProcessJson? Client,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] uint? LeaseMs,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] bool? Reserved,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] uint? ReservedMs)
{
    public static LockClientJson From(LockPlace entry, Dictionary<uint, string> names) => new(
        names.GetValueOrDefault(entry.Node, $"#{entry.Node}"), entry.Session, LockFormatter.GetModeName(entry.Mode),
        entry.Wants == LockMode.Unspecified ? null : LockFormatter.GetModeName(entry.Wants), entry.Token,
        TokenText: entry.Token.ToString(CultureInfo.InvariantCulture), entry.Slots, entry.Keeps, entry.Lost,
        entry.HasElection ? entry.Election : null, ClientProcessJson.From(Membership.Client.ClientProcess.FromProto(entry.Client)),
        entry.LeaseMs > 0 ? entry.LeaseMs : null, entry.Reserved ? true : null, entry.ReservedMs > 0 ? entry.ReservedMs : null);
}
