using System.Diagnostics.Metrics;
using Membership.AspNetCore.Messaging;
using Membership.Client;
using Microsoft.Extensions.Logging;

namespace Membership.AspNetCore.Hybrid;

/// <summary>The kinds of messages between caches. An instance that does not know a kind invalidates both levels.</summary>
internal enum InvalidationKind : byte
{
    /// <summary>This kind has keys, and the next has tags. Their senders do not know the tokens of the second level.</summary>
    Keys = 1,
    Tags = 2,

    /// <summary>Keys and tags, which the sender has removed from its second level, and the identity of that level.</summary>
    Removed = 3,

    /// <summary>Keys and tags, which the second level may still have.</summary>
    NotRemoved = 4,

    /// <summary>Neither keys nor tags. The sender had quorum until the latest merge of two partitions.</summary>
    Merged = 5,
}

/// <summary>Announces this instance's removals, applies those of the others, and empties the local cache after a gap.</summary>
internal sealed partial class CacheInvalidator : IInstanceGroupHandler, IAsyncDisposable
{
    private const long InboxBytesMax = 16 << 20;

    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(100);
    private static readonly Counter<long> Invalidations = ClientTelemetry.Meter.CreateCounter<long>(
        "membership.hybrid_cache.invalidations", "{invalidation}", "Invalidations by other instances or by gaps, by group and kind.");

    private readonly string _name;
    private readonly LocalIndex _index;
    private readonly SecondLevel? _secondLevel;
    private readonly TimeSpan _timeout;
    private readonly ILogger _logger;
    private readonly SingleWorkerGate _repairGate = new(startsBusy: false);
    private IReadOnlyList<Member> _merged = [];   // Belongs to the handler's methods.
    private volatile bool _isDisposed;

    public CacheInvalidator(
        MembershipClient client, string name, LocalIndex index, SecondLevel? secondLevel, TimeSpan timeout, ILogger logger)
    {
        (_name, _index, _secondLevel, _timeout, _logger) = (name, index, secondLevel, timeout, logger);
        Group = new InstanceGroup(client, InstanceGroupNames.ForHybridCache(name), this, logger, InboxBytesMax, timeout);
        Group.Start();
    }

    public InstanceGroup Group { get; }

    /// <summary>Sends a removal, and waits out a short gap. After a failure, all entries are invalidated once that is possible.</summary>
    /// <exception cref="MembershipException">The removal may not have reached the other instances.</exception>
    public async Task AnnounceAsync(InvalidationKind kind, Removal removal)
    {
        long startedAt = Group.Time.GetTimestamp();
        while (await TrySendAsync(kind, removal).ConfigureAwait(false) is { } failure)
        {
            if (!failure.IsTransient || _isDisposed || Group.Time.GetElapsedTime(startedAt) + RetryInterval >= _timeout)
            {
                LogNotAnnounced(_logger, failure.Message);
                if (_repairGate.SignalAndTryEnter()) _ = BackgroundWork.Start(RepairAsync);
                string cause = Group.Obstacle ?? failure.Cause;
                throw new MembershipException(failure.Reason, $"Other instances may still serve what cache {_name} had. {cause}", failure);
            }
            await Task.Delay(RetryInterval, Group.Time).ConfigureAwait(false);
        }
    }

    public void OnMessage(Member sender, bool isOwn, InstanceMessageReader message)
    {
        var kind = (InvalidationKind)message.Kind;
        if (isOwn || (kind is InvalidationKind.Merged && !_merged.Contains(sender))) return;
        var removal = kind switch
        {
            InvalidationKind.Keys => new Removal(message.ReadStrings(), []),
            InvalidationKind.Tags => new Removal([], message.ReadStrings()),
            InvalidationKind.Removed or InvalidationKind.NotRemoved => new Removal(message.ReadStrings(), message.ReadStrings()),
            _ => Removal.Everything,
        };
        bool isOutOfSecondLevel = kind is InvalidationKind.Removed && message.ReadString() == _secondLevel?.Identity;
        if (!isOutOfSecondLevel && kind is not InvalidationKind.Merged) _secondLevel?.Distrust();
        Apply(removal);
    }

    /// <summary>A lost instance may have changed data without announcing it. So may both halves of a split pair.</summary>
    public void OnMembersChanged(GroupUpdate.MembersChanged changed)
    {
        if (changed.Reason is V1.GroupReason.NodeUp)
        {
            _merged = changed.Joined;
            if (Group.IsAvailable) _ = BackgroundWork.Start(() => AnnounceAsync(InvalidationKind.Merged, new Removal([], [])));
        }
        else if (changed.Reason is not (V1.GroupReason.Join or V1.GroupReason.Leave))
        {
            _secondLevel?.Distrust();
            Apply(Removal.Everything);
        }
    }

    /// <summary>Does nothing, because the lease is invalid during a gap.</summary>
    public void OnGap(InstanceGap gap)
    {
    }

    /// <summary>The second level stays, because the removals that this instance has missed have changed their tokens.</summary>
    public void OnGapEnded(InstanceGap gap) => Apply(Removal.Everything);

    public ValueTask DisposeAsync()
    {
        _isDisposed = true;
        return Group.DisposeAsync();
    }

    private void Apply(Removal removal)
    {
        _index.Remove(removal);
        if (removal.Keys.Length > 0) Count("key", removal.Keys.Length);
        foreach (string tag in removal.Tags) Count(tag == Removal.Wildcard ? "all" : "tag", 1);

        void Count(string kind, int count) => Invalidations.Add(count, new("group", Group.Name), new("kind", kind));
    }

    private async Task<GroupSendException?> TrySendAsync(InvalidationKind kind, Removal removal)
    {
        try
        {
            Task delivery;
            using (var message = InstanceMessageWriter.Begin((byte)kind))
            {
                message.WriteStrings(removal.Keys);
                message.WriteStrings(removal.Tags);
                message.WriteString(_secondLevel?.Identity ?? "");
                delivery = Group.SendAsync(message);
            }
            await delivery.ConfigureAwait(false);
            return null;
        }
        catch (GroupSendException failure)
        {
            return failure;
        }
    }

    private async Task RepairAsync()
    {
        long round;
        do
        {
            round = _repairGate.BeginRound();
            var kind = _secondLevel is { IsTrusted: false } ? InvalidationKind.NotRemoved : InvalidationKind.Removed;
            while (!_isDisposed && await TrySendAsync(kind, Removal.Everything).ConfigureAwait(false) is not null)
                await Task.Delay(RetryInterval, Group.Time).ConfigureAwait(false);
        }
        while (!_repairGate.TryReturnToIdle(round));
    }

    [LoggerMessage(EventId = 8311, Level = LogLevel.Warning, Message =
        "An invalidation was not announced. The other instances will empty their caches as soon as they can be reached. {Cause}")]
    private static partial void LogNotAnnounced(ILogger logger, string cause);
}
