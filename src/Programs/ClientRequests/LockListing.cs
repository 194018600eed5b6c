using Google.Protobuf;
using Membership.Dlm;
using Membership.Links;
using Membership.Node;
using Membership.Replication;
using Proto = Membership.V1;

namespace Membership.Requests;

/// <summary>Builds one response that lists locks, as the local node knows them. Must be used on the thread that owns the node.</summary>
public sealed class LockListing
{
    private const int LocksPerPageMax = 1000;

    private readonly LockNode _locks;
    private readonly TimeSpan _expiryWait;
    private readonly Instant? _now;
    private int _identitiesLeft = ClientIdentities.PerResponseMax;

    private LockListing(MembershipNode node, Instant? now) =>
        (_locks, _expiryWait, _now) = (node.Locks, ReplicationOptions.GetLeaseExpiryWait(node.LeaseDuration), now);

    /// <summary>Lists one page of locks.</summary>
    /// <param name="node">The local node.</param>
    /// <param name="request">Selects the locks.</param>
    /// <param name="now">The current time, or null to omit the remaining times, which would make each state of a watch differ.</param>
    public static Proto.ListLocksResponse List(MembershipNode node, Proto.ListLocksRequest request, Instant? now = null)
    {
        var (listing, locks, awaited) = (new LockListing(node, now), node.Locks, node.NodesBlockingLocks);
        // The lock table is not synchronized while nobody uses locks.
        var isQuorate = locks.HasCurrentTableInPrimaryView
            || (node.Quorum.IsQuorate && awaited.Count == 0 && !node.IsReceivingLockSnapshot);
        var found = listing.Select(request).Take(LocksPerPageMax + 1).ToList();
        return new Proto.ListLocksResponse
        {
            Locks = { found.Take(LocksPerPageMax).Select(listing.ToProto) },
            More = found.Count > LocksPerPageMax,
            Quorate = isQuorate,
            Clear = locks.HasCurrentTableInPrimaryView ? locks.EarlierLeasesExpired : isQuorate,
            Awaits = { awaited.Select(static node => (uint)node.Value) },
            Behind = node.IsReceivingLockSnapshot,
            Recovering = node.AreLocksRecovering,
            UnlistedLeases = (uint)locks.UnlistedLeases.Count(),
            UnlistedMs = locks.UnlistedLeases.Select(listing.GetMillisecondsLeft).DefaultIfEmpty().Max(),
            ExpiryWaitMs = (uint)listing._expiryWait.TotalMilliseconds,
        };
    }

    private IEnumerable<LockState> Select(Proto.ListLocksRequest request)
    {
        if (request.Name.Length > 0) return _locks.Find(request.Name) is { } only ? [only] : [];
        var locks = string.CompareOrdinal(request.After, request.Prefix) >= 0 ? _locks.LocksAfter(request.After)
            : _locks.Find(request.Prefix) is { } first ? _locks.LocksAfter(request.Prefix).Prepend(first)
            : _locks.LocksAfter(request.Prefix);
        return locks.TakeWhile(state => state.Name.StartsWith(request.Prefix, StringComparison.Ordinal));
    }

    private Proto.LockStatus ToProto(LockState state)
    {
        var status = new Proto.LockStatus { Name = state.Name, Value = ByteString.CopyFrom(state.Value), InDoubt = state.IsInDoubt };
        foreach (var entry in state.Entries) (entry.Held is null ? status.Waiting : status.Holders).Add(ToProto(entry));
        return status;
    }

    private Proto.LockPlace ToProto(LockEntryState entry)
    {
        var place = new Proto.LockPlace
        {
            Node = entry.Session.Node.Value,
            Session = entry.Session.Number,
            Mode = LockProtoConverter.ToProto(entry.Held ?? entry.Wanted),
            Token = entry.Token,
            Lost = entry.IsLost,
            Slots = (uint)entry.Slots,
            Keeps = entry.IsCached,
            Election = LockProtoConverter.IsElection(entry.Request),
        };
        if (entry.Held is not null) place.Wants = LockProtoConverter.ToProto(entry.Wanted);
        if (entry.Client is { } client && _identitiesLeft-- > 0) place.Client = ClientIdentities.ToProto(client);
        if (entry.LongLease is not { } id || _locks.FindLongLease(id) is not { } lease) return place;
        (place.LeaseMs, place.Reserved) = ((uint)lease.Duration.TotalMilliseconds, entry.IsLost);
        if (entry.IsLost) place.ReservedMs = GetMillisecondsLeft(id);
        return place;
    }

    private uint GetMillisecondsLeft(SessionId id)
    {
        if (_now is not { } now || _locks.FindLongLease(id) is not { } lease) return 0;
        var left = lease.EndsAt is { } end ? end - now : _expiryWait + ReplicationOptions.GetLeaseExpiryWait(lease.Duration);
        return (uint)Math.Max(left.TotalMilliseconds, 1);
    }
}
