using System.Text;
using System.Text.Unicode;
using Google.Protobuf.Collections;
using Membership.Client;
using Membership.V1;

namespace Membership.Page;

/// <summary>The first groups, locks or checkpoints whose names begin with a prefix.</summary>
/// <param name="More">Further ones exist.</param>
/// <param name="Note">A sentence that qualifies the list, or an empty string.</param>
internal sealed record PageListing<T>(IEnumerable<T> Items, bool More, string Note = "") : IPageJson;

/// <summary>A member of a group, or a holder or waiter of a lock.</summary>
/// <param name="Client">The program, its process and its label, as far as they are known.</param>
/// <param name="Detail">For a lock, the mode and the state.</param>
internal sealed record PageParty(uint Node, string Client, string Detail);

/// <summary>The first entries of a list, and the length of the whole.</summary>
internal sealed record PageParties(IEnumerable<PageParty> First, int Count);

internal sealed record PageGroup(string Name, PageParties Members);

internal sealed record PageLock(string Name, PageParties Holders, PageParties Waiters);

/// <param name="Version">A string, like <paramref name="Token"/>, because a JavaScript number would lose precision.</param>
/// <param name="Value">The beginning of the value, in hexadecimal unless it is text.</param>
internal sealed record PageCheckpoint(string Name, string Version, string Token, int Bytes, string Value, bool MayBeStale);

/// <summary>Reads what applications keep in the cluster. Each list is limited, because there may be a million locks.</summary>
internal static class ApplicationViews
{
    private const int GroupsMax = 25, RowsMax = 100, PartiesMax = 20, ValueCharactersMax = 80;

    public static async Task<PageListing<PageGroup>> ListGroupsAsync(MembershipClient daemon, string prefix, CancellationToken token)
    {
        List<string> names = [];
        var (request, hasMore) = (new ListGroupsRequest(), true);
        while (hasMore && names.Count <= GroupsMax)
        {
            var page = await daemon.CallAsync("Listing groups", call => daemon.RawGroupService.ListGroupsAsync(request, call), token);
            names.AddRange(page.Groups.Select(static group => group.Name).Where(name => name.StartsWith(prefix, StringComparison.Ordinal)));
            (request.After, hasMore) = page.Groups is [.., var last] ? (last.Name, page.More) : ("", false);
        }

        var groups = await Task.WhenAll(names.Take(GroupsMax).Select(name => FindGroupAsync(daemon, name, token)));
        return new(groups.OfType<PageGroup>(), names.Count > GroupsMax);
    }

    public static async Task<PageListing<PageLock>> ListLocksAsync(MembershipClient daemon, string prefix, CancellationToken token)
    {
        var request = new ListLocksRequest { Prefix = prefix };
        var page = await daemon.CallAsync("Listing locks", call => daemon.RawLockService.ListLocksAsync(request, call), token);
        var note = page switch
        {
            { Behind: true } => "This node is still receiving the locks from the others.",
            { Quorate: false } => "This node has no quorum, so this is the last state that it knows.",
            { UnlistedLeases: > 0 } => "Leases from before a restart block every lock until their clients return or they expire.",
            { Clear: false } => "No lock is granted until the leases of lost nodes have expired.",
            _ => "",
        };
        return new(
            page.Locks.Take(RowsMax).Select(static each => new PageLock(each.Name, Describe(each.Holders), Describe(each.Waiting))),
            page.More || page.Locks.Count > RowsMax, note);
    }

    public static async Task<PageListing<PageCheckpoint>> ListCheckpointsAsync(
        MembershipClient daemon, string prefix, CancellationToken token)
    {
        try
        {
            var request = new ListCheckpointsRequest { Prefix = prefix };
            var all = await daemon.CallAsync(
                "Listing checkpoints", call => daemon.RawCheckpointService.ListCheckpointsAsync(request, call), token);
            return new(all.Checkpoints.Take(RowsMax).Select(Describe), all.Checkpoints.Count > RowsMax);
        }
        catch (MembershipException error) when (error.Metadata.GetValueOrDefault("unused") == "true")
        {
            return new([], More: false);
        }
    }

    private static async Task<PageGroup?> FindGroupAsync(MembershipClient daemon, string name, CancellationToken token)
    {
        try
        {
            var request = new GetGroupRequest { Group = name, WithClients = true };
            var found = await daemon.CallAsync("Reading the group", call => daemon.RawGroupService.GetGroupAsync(request, call), token);
            var members = found.Group.Members.Take(PartiesMax).Select((member, index) =>
                new PageParty(member.Node, Describe(found.Clients.ElementAtOrDefault(index)) ?? $"pid {member.Pid}", ""));
            return new PageGroup(name, new PageParties(members, found.Group.Members.Count));
        }
        catch (MembershipException error) when (error.Reason == MembershipReason.NotFound)
        {
            return null;   // Its last member has left since the list was read.
        }
    }

    private static string? Describe(ClientIdentity? client) => client is null or { Program: "", Pid: 0 }
        ? null
        : $"{client.Program}, pid {client.Pid} on {client.Host}{(client.Label.Length > 0 ? $": {client.Label}" : "")}";

    private static PageParties Describe(RepeatedField<LockPlace> places) => new(places.Take(PartiesMax).Select(Describe), places.Count);

    private static PageParty Describe(LockPlace place)
    {
        string?[] details =
        [
            place.Election ? "leader election" : Describe(place.Mode),
            place.Slots > 1 ? $"{place.Slots} slots" : null,
            place.Wants != V1.LockMode.Unspecified && place.Wants != place.Mode ? $"converting to {Describe(place.Wants)}" : null,
            place.Token > 0 ? $"token {place.Token}" : null,
            place.Reserved ? "reserved for an absent client" : place.Lost ? "its node is lost"
                : place is { Keeps: true, Token: > 0 } ? "may be cached" : null,
        ];
        return new PageParty(place.Node, Describe(place.Client) ?? $"session {place.Session}", string.Join(", ", details.OfType<string>()));
    }

    private static string Describe(V1.LockMode mode) => mode == V1.LockMode.Unspecified
        ? "exclusive"
        : System.Text.Json.JsonNamingPolicy.KebabCaseLower.ConvertName($"{mode}");

    private static PageCheckpoint Describe(CheckpointRecord record)
    {
        var bytes = record.Value.Span;
        var text = Utf8.IsValid(bytes) && Encoding.UTF8.GetString(bytes) is var decoded
            && !decoded.Any(static letter => char.IsControl(letter) && !char.IsWhiteSpace(letter))
                ? decoded
                : $"0x{Convert.ToHexStringLower(bytes)}";
        var runes = text.EnumerateRunes().ToList();
        var shown = runes.Count > ValueCharactersMax ? $"{string.Concat(runes.Take(ValueCharactersMax))}…" : text;
        return new PageCheckpoint(record.Name, $"{record.Version}", $"{record.Token}", bytes.Length, shown, record.MayBeStale);
    }
}
