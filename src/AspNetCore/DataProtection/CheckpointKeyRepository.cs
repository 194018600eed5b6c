using System.Diagnostics.Metrics;
using System.Text;
using System.Xml.Linq;
using Membership.AspNetCore.Caching;
using Membership.Client;
using Microsoft.AspNetCore.DataProtection.Repositories;
using Microsoft.Extensions.DependencyInjection;

namespace Membership.AspNetCore.DataProtection;

/// <summary>Stores the keys of Data Protection in checkpoints that the daemons hide from the role <c>read</c>.</summary>
/// <remarks>
/// Instances that start together each generate a key, and the first would not learn of the others' for a day. A key is therefore dropped
/// if another instance has just stored an equivalent one. Data Protection reads the ring after storing, and then uses that key.
/// </remarks>
internal sealed class CheckpointKeyRepository(MembershipClient client, string name) : IXmlRepository
{
    /// <summary>From this version on, no daemon that has quorum shows <c>@secret/</c> to the role <c>read</c>.</summary>
    private const uint SecretsProtocolVersion = 7;

    /// <summary>The difference between clocks that Data Protection tolerates.</summary>
    private static readonly TimeSpan ClockSkewMax = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(250);
    private static readonly Counter<long> Operations = ClientTelemetry.Meter.CreateCounter<long>(
        "membership.key_ring.operations", "{operation}", "Loads and stores of Data Protection keys, by whether they failed.");

    private readonly KeyRingCheckpoints _checkpoints = new(client.Checkpoints, name);
    private volatile int _lastSeen = int.MaxValue;
    private volatile Outage? _outage;

    public static CheckpointKeyRepository Create(IServiceProvider provider, string name) =>
        new(provider.GetRequiredService<MembershipClient>(), name);

    public IReadOnlyCollection<XElement> GetAllElements()
    {
        // Data Protection holds a lock during this call, behind which every request would occupy a thread of the pool.
        if (_outage is { End.IsCompleted: false } outage)
            throw new MembershipException(outage.Cause.Reason, outage.Cause.Message, outage.Cause);
        var reading = _checkpoints.ReadAsync();
        try
        {
            Wait("load", reading);
        }
        catch (MembershipException failure) when (IsOutage(failure))
        {
            _outage = new Outage(failure, WaitUntilReadableAsync());
            throw;
        }
        var elements = reading.GetAwaiter().GetResult();
        _lastSeen = elements.LastOrDefault()?.Number ?? 0;
        return Array.ConvertAll(elements, Parse);
    }

    public void StoreElement(XElement element, string friendlyName) => Wait("store", StoreAsync(element));

    internal static void ThrowIfSecretsAreVisible(uint protocolVersion)
    {
        if (protocolVersion >= SecretsProtocolVersion) return;
        throw new MembershipException(
            MembershipReason.NotPossibleNow,
            "No Data Protection key is stored until the cluster runs protocol version 7, because a daemon could show it to the "
            + "role read. Finish the upgrade; see mbr status.");
    }

    private static bool IsOutage(Exception? failure) =>
        failure is MembershipException { IsTransient: true } or CheckpointException { Error: CheckpointError.Unavailable };

    private static XElement Parse(KeyRingElement element) => XElement.Parse(Encoding.UTF8.GetString(element.Content));

    private static bool AreEquivalentKeys(XElement left, XElement right)
    {
        return IsClose("activationDate") && IsClose("expirationDate");

        bool IsClose(string date) =>
            ((DateTimeOffset?)left.Element(date) - (DateTimeOffset?)right.Element(date))?.Duration() < ClockSkewMax;
    }

    /// <summary>Ends after any other outcome than an outage, which the next load then meets itself.</summary>
    private async Task WaitUntilReadableAsync()
    {
        Task reading;
        do
        {
            await Task.Delay(RetryInterval, client.Options.TimeProvider).ConfigureAwait(false);
            reading = _checkpoints.ReadAsync();
            await reading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        while (IsOutage(reading.Exception?.InnerException));
    }

    private async Task StoreAsync(XElement element)
    {
        byte[] content = Encoding.UTF8.GetBytes(element.ToString(SaveOptions.DisableFormatting));
        while (true)
        {
            var stored = await _checkpoints.ReadAsync().ConfigureAwait(false);
            if (stored.Any(each => each.Content.SequenceEqual(content))) return;   // Several instances may copy the same ring.
            var last = stored.LastOrDefault();
            if (last?.Number > _lastSeen && AreEquivalentKeys(Parse(last), element)) return;
            ThrowIfSecretsAreVisible((await client.GetQuorumAsync().ConfigureAwait(false)).Rules);
            var next = new KeyRingElement((last?.Number ?? 0) + 1, content);
            if (!await _checkpoints.TryAddAsync(next).ConfigureAwait(false)) continue;
            _lastSeen = next.Number;
            return;
        }
    }

    /// <summary>Data Protection has only a blocking interface. The client's <c>CallTimeout</c> bounds each call.</summary>
    private void Wait(string operation, Task work)
    {
        try
        {
            BlockingWait.Wait(work);
        }
        finally
        {
            Operations.Add(1, new("ring", name), new("operation", operation), new("failed", !work.IsCompletedSuccessfully));
        }
    }

    private sealed record Outage(MembershipException Cause, Task End);
}
