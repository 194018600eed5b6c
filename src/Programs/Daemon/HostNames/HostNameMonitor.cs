using System.Net;
using System.Net.NetworkInformation;
using Membership.Configuration;
using Membership.Daemon.Ring;
using Membership.Settings;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.HostNames;

/// <summary>
/// Resolves the host names in links off the ring thread, passes the addresses to that thread, and publishes
/// <see cref="CurrentConfiguration.ResolvedNames"/>.
/// </summary>
/// <remarks>An answer only adds addresses to try. The route to a peer changes when the peer authenticates itself at one of them.</remarks>
internal sealed class HostNameMonitor
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    /// <summary>The longest delay that a silent name server adds to the start of the daemon.</summary>
    private static readonly TimeSpan FirstLookupTimeout = TimeSpan.FromSeconds(1);

    private readonly NodeConfiguration _self;
    private readonly CurrentConfiguration _configuration;
    private readonly ILogger _logger;
    private readonly TimeProvider _time;
    private readonly HostLookupCache _lookups;
    private readonly KnownAddressesFile _file;
    private readonly Dictionary<LinkAddress, IPAddress> _lastKnown;
    private readonly LinkAddressSelector[] _selectors;
    private ClusterConfiguration? _observedConfiguration;
    private TaskCompletionSource? _routeChanged;

    public HostNameMonitor(
        NodeConfiguration self, CurrentConfiguration configuration, string stateDirectory, IHostNetwork network, ILogger logger,
        TimeProvider time)
    {
        (_self, _configuration, _logger, _time) = (self, configuration, logger, time);
        _lookups = new HostLookupCache(network, time);
        _file = new KnownAddressesFile(stateDirectory, logger);
        _lastKnown = _file.Read();
        _selectors =
            [.. self.Links.Select((_, link) => new LinkAddressSelector(self.Id, new((byte)link), network, _lookups.Find, _lastKnown))];
    }

    /// <summary>The local node, with the selected addresses in place of its host names.</summary>
    public NodeConfiguration ResolvedSelf => _self with
    {
        Links = [.. _self.Links.Select((link, i) => _selectors[i].LocalAddress is { } address ? new IPEndPoint(address, link.Port) : link)],
    };

    /// <summary>Waits briefly for the first answers, so that the ring usually starts with its links bound.</summary>
    public async Task PrepareAsync()
    {
        if (!GetNamedLinks(_configuration.Value).Any()) return;
        await UpdateAsync(_configuration.Value, []);
        await Task.WhenAny(Task.WhenAll(_lookups.Pending), Task.Delay(FirstLookupTimeout, _time));
        await UpdateAsync(_configuration.Value, []);
    }

    /// <summary>Returns the nodes with which the ring starts. Only the local node's names are replaced by addresses.</summary>
    public IReadOnlyList<RingPeer> CreatePeers() =>
        [.. _configuration.Value.Nodes.Select(node => new RingPeer(node.Id, (node.Id == _self.Id ? ResolvedSelf : node).Links))];

    /// <summary>Requests an update without blocking. Thread-safe.</summary>
    public void NotifyRouteChanged() => Volatile.Read(ref _routeChanged)?.TrySetResult();

    /// <summary>Runs until the ring thread stops.</summary>
    public async Task RunAsync(RingHost host)
    {
        try
        {
            var timer = new HousekeepingTimer(PollInterval, _time);
            while (!host.Completion.IsCompleted)
            {
                var routeChanged = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
                Volatile.Write(ref _routeChanged, routeChanged);
                if (GetNamedLinks(_configuration.Value).Any() || !_lookups.IsEmpty) await UpdateRingAsync(host);
                await Task.WhenAny([host.Completion, routeChanged.Task, timer.WaitForNextTickAsync(), .. _lookups.Pending]);
            }
        }
        catch (RingStoppedException)
        {
            // The daemon is shutting down.
        }
    }

    /// <summary>Evaluates the routes and the latest answers, and returns the addresses for the ring thread.</summary>
    public async Task<IReadOnlyList<LinkCandidates>> UpdateAsync(ClusterConfiguration configuration, IReadOnlyList<PeerLinkRoute> routes)
    {
        if (!ReferenceEquals(configuration, _observedConfiguration)) _lookups.Expire();   // Every reload replaces the instance.
        _observedConfiguration = configuration;
        var links = GetNamedLinks(configuration).ToList();
        foreach (var removed in _lastKnown.Keys.Except(links).ToList()) _lastKnown.Remove(removed);
        foreach (var selector in _selectors) selector.Observe(configuration.Nodes, routes);

        var urgent = _selectors.SelectMany(static selector => selector.UnreachableNames)
            .Concat(_configuration.ResolvedNames.Faults.Select(static fault => fault.Host));
        await _lookups.UpdateAsync(links.Select(static link => link.Host).ToHashSet(), urgent.ToHashSet());
        try
        {
            var candidates = _selectors.SelectMany(static selector => selector.SelectAddresses()).ToList();
            Publish();
            return candidates;
        }
        catch (NetworkInformationException error)
        {
            HostNameLog.InterfacesUnreadable(_logger, error.Message);
            return [];
        }
    }

    private static IEnumerable<LinkAddress> GetNamedLinks(ClusterConfiguration configuration) =>
        configuration.Nodes.SelectMany(static node => node.Links).Where(static link => link.Address is null);

    private async Task UpdateRingAsync(RingHost host)
    {
        var (configuration, routes) = await host.InvokeAsync(loop => (_configuration.Value, loop.GetRoutes()), CancellationToken.None);
        var candidates = await UpdateAsync(configuration, routes);
        await host.InvokeAsync(loop => loop.SetCandidates(candidates), CancellationToken.None);
        _file.SaveIfChanged(_lastKnown);
    }

    private void Publish()
    {
        var addresses = new Dictionary<LinkAddress, IPAddress>(_lastKnown);
        foreach (var (link, selector) in _self.Links.Zip(_selectors))
        {
            if (link.Address is null && selector.LocalAddress is { } address) addresses[link] = address;
            else addresses.Remove(link);
        }

        var before = _configuration.ResolvedNames;
        var faults = _selectors.SelectMany(static selector => selector.FindFaults()).ToList();
        var changed = addresses.Where(entry => !entry.Value.Equals(before.FindAddress(entry.Key))).ToList();
        if (changed.Count == 0 && addresses.Count == before.Addresses.Count && faults.SequenceEqual(before.Faults)) return;
        _configuration.ResolvedNames = new ResolvedNames(addresses, faults);
        foreach (var (link, address) in changed) HostNameLog.AddressChanged(_logger, address, link);
        foreach (var fault in faults.ExceptBy(before.Faults.Select(static fault => fault.Host), static fault => fault.Host))
            HostNameLog.FaultFound(_logger, fault.Text, fault.Host);
    }
}
