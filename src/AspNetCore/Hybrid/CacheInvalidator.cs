using System.Buffers.Binary;
using System.Diagnostics.Metrics;
using Membership.AspNetCore.Messaging;
using Membership.Client;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Caching.Memory;
using Microsoft.Extensions.Logging;

namespace Membership.AspNetCore.Hybrid;

/// <summary>The kinds of messages between caches. An invalidation has its keys or tags, and its sender's wall clock.</summary>
internal enum InvalidationKind : byte
{
    Keys = 1,
    Tags = 2,
}

/// <summary>Announces this instance's invalidations, applies those of the others, and invalidates everything after a gap.</summary>
internal sealed partial class CacheInvalidator : IInstanceGroupHandler, IAsyncDisposable
{
    private const long InboxBytesMax = 16 << 20;

    private static readonly TimeSpan SendTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan RepairInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan ClockLeadMax = TimeSpan.FromHours(1);
    private static readonly Counter<long> Invalidations = ClientTelemetry.Meter.CreateCounter<long>(
        "membership.hybrid_cache.invalidations", "{invalidation}", "Invalidations by other instances or by gaps, by group and kind.");

    private readonly HybridCache _inner;
    private readonly IMemoryCache _memory;
    private readonly FillTracker _fills;
    private readonly TimeProvider _wallClock;
    private readonly ILogger _logger;
    private readonly SingleWorkerGate _repairGate = new(startsBusy: false);
    private volatile bool _isDisposed;

    /// <param name="wallClock">The clock by which Microsoft's cache dates entries and the removal of tags.</param>
    public CacheInvalidator(
        MembershipClient client, string name, HybridCache inner, IMemoryCache memory, FillTracker fills, TimeProvider wallClock,
        ILogger logger)
    {
        (_inner, _memory, _fills, _wallClock, _logger) = (inner, memory, fills, wallClock, logger);
        Group = new InstanceGroup(client, InstanceGroupNames.ForHybridCache(name), this, logger, InboxBytesMax, SendTimeout);
        Group.Start();
    }

    public InstanceGroup Group { get; }

    /// <summary>Sends an invalidation. If that is impossible, all entries of the other instances are invalidated later.</summary>
    public async Task AnnounceAsync(InvalidationKind kind, string[] names)
    {
        if (!await TrySendAsync(kind, names).ConfigureAwait(false) && _repairGate.SignalAndTryEnter()) _ = RepairAsync();
    }

    /// <summary>Removes a value that was invalidated while this instance wrote it to the second level.</summary>
    public async Task RetractAsync(string key)
    {
        try
        {
            await _inner.RemoveAsync(key).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            LogNotRetracted(_logger, Group.Name, failure);
        }
        await AnnounceAsync(InvalidationKind.Keys, [key]).ConfigureAwait(false);
    }

    public void OnMessage(Member sender, bool isOwn, InstanceMessageReader message)
    {
        if (isOwn) return;
        switch ((InvalidationKind)message.Kind)
        {
            case InvalidationKind.Keys:
                foreach (string key in message.ReadStrings()) DropKey(key);
                break;
            case InvalidationKind.Tags:
                string[] tags = message.ReadStrings();
                foreach (string tag in tags) _ = DropTagAsync(tag);
                long senderTicks = BinaryPrimitives.ReadInt64LittleEndian(message.ReadBytes().Span);
                _ = DropTagsAgainAsync(tags, TimeSpan.FromTicks(senderTicks - _wallClock.GetUtcNow().UtcTicks));
                break;
            default:   // An invalidation that a later version has added.
                _ = DropTagAsync(FillTracker.Wildcard);
                break;
        }
    }

    /// <summary>A lost instance may have changed data without announcing it, and so may one that returns from another partition.</summary>
    public void OnMembersChanged(GroupUpdate.MembersChanged changed)
    {
        if (changed.Reason is not (V1.GroupReason.Join or V1.GroupReason.Leave)) _ = DropTagAsync(FillTracker.Wildcard);
    }

    /// <summary>Does nothing, because the lease is invalid during a gap.</summary>
    public void OnGap(InstanceGap gap)
    {
    }

    public void OnGapEnded(InstanceGap gap) => _ = DropTagAsync(FillTracker.Wildcard);

    public ValueTask DisposeAsync()
    {
        _isDisposed = true;
        return Group.DisposeAsync();
    }

    private void DropKey(string key)
    {
        _fills.InvalidateKey(key);
        _memory.Remove(key);   // Microsoft's cache has no method for its local level alone, but stores each entry under its plain key.
        Count("key");
    }

    // Microsoft's cache applies the removal before it returns. Only its write to the second level is asynchronous.
    private async Task DropTagAsync(string tag)
    {
        _fills.InvalidateTag(tag);
        try
        {
            var writing = _inner.RemoveByTagAsync(tag);
            Count(tag == FillTracker.Wildcard ? "all" : "tag");
            await writing.ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            LogTagNotStored(_logger, Group.Name, tag, failure);
        }
    }

    /// <summary>The entries of a sender whose clock is ahead look newer than the removal, until this clock has caught up.</summary>
    private async Task DropTagsAgainAsync(string[] tags, TimeSpan lead)
    {
        if (lead <= TimeSpan.Zero || lead > ClockLeadMax) return;
        await Task.Delay(lead + RepairInterval, _wallClock).ConfigureAwait(false);
        if (!_isDisposed) await Task.WhenAll(tags.Select(DropTagAsync)).ConfigureAwait(false);
    }

    private void Count(string kind) => Invalidations.Add(1, new("group", Group.Name), new("kind", kind));

    private async Task<bool> TrySendAsync(InvalidationKind kind, string[] names)
    {
        if (!Group.IsAvailable) return false;
        try
        {
            Task delivery;
            using (var message = InstanceMessageWriter.Begin((byte)kind))
            {
                message.WriteStrings(names);
                int start = message.BeginBytes();
                BinaryPrimitives.WriteInt64LittleEndian(message.GetSpan(sizeof(long)), _wallClock.GetUtcNow().UtcTicks);
                message.Advance(sizeof(long));
                message.EndBytes(start);
                delivery = Group.SendAsync(message);
            }
            await delivery.ConfigureAwait(false);
            return true;
        }
        catch (GroupSendException failure)
        {
            LogNotAnnounced(_logger, failure.Message);
            return false;
        }
    }

    private async Task RepairAsync()
    {
        long round;
        do
        {
            round = _repairGate.BeginRound();
            while (!_isDisposed && !await TrySendAsync(InvalidationKind.Tags, [FillTracker.Wildcard]).ConfigureAwait(false))
                await Task.Delay(RepairInterval, Group.Time).ConfigureAwait(false);
        }
        while (!_repairGate.TryReturnToIdle(round));
    }

    [LoggerMessage(EventId = 8311, Level = LogLevel.Warning, Message =
        "An invalidation was not announced. The other instances will empty their caches as soon as they can be reached. {Cause}")]
    private static partial void LogNotAnnounced(ILogger logger, string cause);

    [LoggerMessage(EventId = 8312, Level = LogLevel.Warning, Message =
        "{Group}: the tag {Tag} was removed in this instance, but the second-level cache did not store the removal.")]
    private static partial void LogTagNotStored(ILogger logger, string group, string tag, Exception failure);

    [LoggerMessage(EventId = 8313, Level = LogLevel.Warning, Message =
        "{Group}: a stale entry could not be removed from the second-level cache, and stays there until it expires.")]
    private static partial void LogNotRetracted(ILogger logger, string group, Exception failure);
}
