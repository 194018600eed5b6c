using Membership.Daemon.Configuration;
using Membership.Daemon.Fencing;
using Membership.Daemon.Groups;
using Membership.Daemon.History;
using Membership.Daemon.Locks;
using Membership.Daemon.Metrics;
using Membership.Daemon.Problems;
using Membership.Daemon.Reconfiguration;
using Membership.Daemon.Resources;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Daemon.Streams.FastPath;
using Membership.Daemon.Telemetry;
using Membership.Daemon.Views;
using Membership.Daemon.Web;
using Membership.Daemon.WhatIf;
using Membership.Links;
using Membership.Web;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon;

/// <summary>Builds the daemon's modules. Each module receives all its dependencies through its constructor.</summary>
/// <remarks>To add a module, create it here and add it to <see cref="All"/>. Nothing runs until <see cref="DaemonProcess"/> starts it.</remarks>
internal sealed class DaemonModules
{
    private readonly DaemonParts _parts;
    private readonly MembershipApi _membership;
    private readonly GroupApi _groups;

    /// <param name="fastPath">The listener of the local fast-path socket, or null if there is none.</param>
    /// <param name="leaving">Cancelled when the daemon begins to shut down.</param>
    public DaemonModules(DaemonParts parts, FastPathListener? fastPath, CancellationToken leaving)
    {
        _parts = parts;
        var (node, records, resources) = (parts.Node, parts.Records, parts.Resources);
        var slowClients = new SlowClientLog(Logger, TimeProvider.System);
        var reload = new ConfigurationReload(Host, Startup, Self.Name, parts.Keys, Current, reloaded =>
        {
            if (reloaded.Installed is { } installed) ReportKeysReloaded(reloaded.InUse, installed);
            parts.Access.Reload(reloaded.File);
        });
        var problems = CreateProblemMonitor(reload);
        _membership = CreateMembershipApi(problems, slowClients, leaving);
        _groups = CreateGroupApi(slowClients, fastPath, leaving);
        var operations = new ResourceOperations(Host, resources, TimeProvider.System);
        var whatIf = new WhatIfApi(node, resources);
        var history = new HistoryModule(parts.History, parts.HistoryFile, resources.States, ReadDecisionLogAsync);

        TelemetrySource = CreateTelemetrySource(problems);
        WebPage = CreateWebPage(whatIf, history, leaving);
        All =
        [
            new LockModule(node, parts.Locks, new SessionNames(() => reload.Keys), fastPath),
            new ResourceModule(node, Startup, resources, operations, CreateKeeperSession()),
            new FencingModule(node, resources, operations),
            _membership,
            new QuorumApi(Host, records.QuorumStates, node.QuorumFormatter, Incarnation),
            _groups,
            problems,
            whatIf,
            CreateReconfigurationModule(reload),
            new AdminApi(Host, Current, records, node.QuorumFormatter, reload, () => parts.RequestStop("an operator's request"), parts.Access.Control.Describe, TimeProvider.System),
            new FaultApi(Host, Current, parts.CommandLine.AllowFaultInjection),
            new ServiceManagerNotifier(parts.ServiceManager, node, records.Views),
            history,
            parts.Access,
            parts.Witness,
            slowClients,
        ];
    }

    /// <summary>All modules except telemetry, in the order in which they release what they hold at shutdown.</summary>
    public IReadOnlyList<IDaemonModule> All { get; }

    /// <summary>The source of metrics and health checks.</summary>
    public TelemetrySource TelemetrySource { get; }

    /// <summary>The request handler of the web page, or null if <c>api.page_shows</c> disables the page.</summary>
    public Func<HttpContext, Task<bool>>? WebPage { get; }

    private RingHost Host => _parts.Node.Host;

    private NodeConfiguration Self => _parts.Node.Identity.Self;

    private CurrentConfiguration Current => _parts.Node.Current;

    private ClusterConfiguration Startup => _parts.StartupConfiguration;

    private ulong Incarnation => _parts.Node.Identity.Incarnation.Short;

    private ILogger Logger => _parts.Node.Logger;

    private MembershipApi CreateMembershipApi(ProblemMonitor problems, SlowClientLog slowClients, CancellationToken leaving)
    {
        var (records, views) = (_parts.Records, new ProtoViews(Current));
        var status = new StatusResponseBuilder(_parts.Node.Identity, views, _parts.Node.QuorumFormatter);
        return new MembershipApi(Host, records.Deliveries, records.Views, records.QuorumStates, records.Receipts, problems.GetStatusAsync, status, views, Startup.Ring.MessageBytesMax, Incarnation, slowClients, leaving);
    }

    private GroupApi CreateGroupApi(SlowClientLog slowClients, FastPathListener? fastPath, CancellationToken leaving)
    {
        var records = _parts.Records;
        var bytesMax = Math.Min(Startup.Ring.MessageBytesMax, ClusterConfiguration.GroupOptions(Self.Id).MessageBytesMax);
        var services = new GroupServices(Self.Id, Incarnation, Host, records.Groups, _parts.GroupLog, records.Receipts, bytesMax, TimeProvider.System, slowClients) { FastPath = fastPath };
        return new GroupApi(services, leaving);
    }

    private ReconfigurationModule CreateReconfigurationModule(ConfigurationReload reload)
    {
        var follower = new ConfigurationFollower(Host, Startup, Self, Current, reload, _parts.ConfigurationSignals, OnCommitted, Logger);
        return new ReconfigurationModule(new ReloadLoop(_parts.ConfigurationSignals, reload, Logger), follower);

        void OnCommitted(ClusterConfiguration committed)
        {
            _parts.Witness.Follow(committed);
            _parts.History.RecordActiveConfiguration(committed);
        }
    }

    private ProblemMonitor CreateProblemMonitor(ConfigurationReload reload)
    {
        var (node, records) = (_parts.Node, _parts.Records);
        var ring = new RingSnapshotSource<RingSnapshot>(cancel => Host.QueryAsync(loop => RingSnapshot.Capture(loop, records.States, _parts.RingMetrics, Current.Value), cancel), TimeProvider.System);
        var hidden = new HiddenProblemsFile(node.StateDirectory, node.Counters.RecordDiskError);
        _parts.Problems.RestoreHidden(hidden.Read());
        var inspector = new HostInspector(Startup.File, node.StateDirectory, TimeProvider.System);
        var facts = new ProblemFactsCollector(Self, Current, ring, records.QuorumStates, _parts.Resources, SampleProcess, inspector, node.QuorumFormatter, _parts.Problems, reload, _parts.CommandLine.AllowFaultInjection);
        return new ProblemMonitor(Host, _parts.Problems, facts.CollectAsync, TimeProvider.System, hidden, facts.GetLocalStateHash);
    }

    private KeeperSession? CreateKeeperSession()
    {
        if (!Startup.NeedsKeeper) return null;
        var launcher = _parts.ServiceManager.IsPresent ? null : new KeeperLauncher(_parts.KeeperDirectory, Self.Name, Logger);
        return new KeeperSession(_parts.KeeperDirectory, Self.Name, Self.Id, ProtoViews.FormatIncarnationId(Incarnation), Host, _parts.Resources, () => Current.Value.Find(Self.Id)?.Watchdog, launcher, Logger, TimeProvider.System);
    }

    private TelemetrySource CreateTelemetrySource(ProblemMonitor problems)
    {
        var (states, groups) = (_parts.Records.States, Startup.Telemetry.Groups);
        var ring = new RingSnapshotSource<RingSample>(cancel => Host.QueryAsync(loop => RingSample.Capture(loop, states, Current.Value, _parts.RingMetrics, groups), cancel), TimeProvider.System);
        return new TelemetrySource(_parts.Node.Identity, ring, SampleProcess, async cancel => (await problems.GetStatusAsync(cancel)).Problems);
    }

    private Func<HttpContext, Task<bool>>? CreateWebPage(WhatIfApi whatIf, HistoryModule history, CancellationToken leaving)
    {
        if (Startup.Api.PageShows == PageShows.Nothing) return null;
        var json = new PageSerializer(Startup.Api.PageShows == PageShows.Reasons);
        var source = new PageSnapshotSource(_parts.Node, _membership.BuildStatusAsync, _parts.Resources, json, () => _parts.Problems.ChangeCount);
        return new WebPageHandler(source, whatIf, history, json, Current, leaving).TryHandleAsync;
    }

    private Task<DecisionFile> ReadDecisionLogAsync(CancellationToken cancellationToken) =>
        Host.QueryAsync(ring => DecisionFile.Create(Self.Id, _parts.Decisions.Steps, _parts.Decisions.IsCut, ring.Now, TimeProvider.System.GetUtcNow()), cancellationToken);

    private ProcessSample SampleProcess()
    {
        // Both APIs report slow clients to the same log, so the time since the last one is the same in both.
        var (ring, groups) = (_membership.Clients, _groups.Clients);
        var clients = new ClientStreamStats(ring.Connected + groups.Connected, ring.QueuedBytes + groups.QueuedBytes, ring.Closed + groups.Closed, ring.DisconnectedAsSlow + groups.DisconnectedAsSlow, ring.SinceSlowDisconnect);
        var gauges = new DaemonGauges(clients, _parts.Access.CertificateTimeRemaining, _parts.Witness.GetState()?.Granted);
        return ProcessSample.Capture(_parts.Node.Counters, Startup.KeyFile, _parts.Node.StateDirectory, gauges);
    }

    private void ReportKeysReloaded(IReadOnlyList<ClusterKey> inUse, IReadOnlyList<ClusterKey> installed)
    {
        _parts.Node.Counters.SetKeys(inUse);
        Log.KeysReloaded(Logger, installed.Count, Startup.KeyFile, installed.Single(static key => key.Active).Id);
    }
}
