using System.Globalization;
using Membership.Keeper.HealthChecks;
using Membership.Keeper.Output;
using Membership.Keeper.Processes;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Resources;

/// <summary>Has the right type create the resource object for a run, and adds the output pipes and the health check.</summary>
internal sealed class ResourceFactory(KeeperServices services, IReadOnlyList<IResourceType> types)
{
    private readonly OutputFolders _folders = new(services.Directory, services.Time);
    private readonly List<ServiceOutput> _abandonedOutput = [];

    /// <summary>Creates the resource object for a run, without changing anything on the node.</summary>
    /// <param name="output">Gets the run's recent output, unless it is null.</param>
    /// <exception cref="ResourceException">The resource type is unknown or its settings are invalid.</exception>
    public IResource Create(
        StoredRun record, HoldFlag hold, Func<bool> isExclusive, Func<LeaseExpiryPolicy?> getExpiryPolicy, RunOutput? output = null)
    {
        var type = types.FirstOrDefault(each => each.Descriptor.Name == record.Type) ?? throw new ResourceException(
            $"unknown resource type {record.Type}; this keeper supports: "
            + string.Join(", ", types.Select(static each => each.Descriptor.Name)));
        output ??= new RunOutput(() => RunSecrets.Read(type.Descriptor, record.Settings));
        var run = new RunContext(
            record, hold, isExclusive, getExpiryPolicy, GetMarkerVariable(record), () => OpenOutput(record, output.OpenTail()),
            purpose => OpenCommandOutput(record, purpose), text => services.Log.WriteLine($"{record.Name}: {text}"), output.HideSecrets,
            id => services.Node.Cluster.Nodes.FirstOrDefault(node => node.Id == id)?.Name ?? $"{id}", services.Time);
        var resource = type.Create(run);
        if (resource.Find<IHasJournal>() is { } journal) output.ReadJournal = journal.ReadJournalAsync;
        return AddHealthCheck(resource, record, hold);
    }

    /// <summary>Gives a started resource the checks and timeouts of the record, and returns the object that replaces it.</summary>
    /// <exception cref="ResourceException">The settings are invalid.</exception>
    public async Task<IResource> ChangeChecksAsync(IResource resource, StoredRun record, HoldFlag hold)
    {
        var plain = resource is HealthCheckedResource former ? await former.DetachAsync() : resource;
        plain.Find<IChangesChecks>()?.SetChecks(record.Settings);
        var changed = AddHealthCheck(plain, record, hold);
        (changed as HealthCheckedResource)?.Attach();
        return changed;
    }

    /// <inheritdoc cref="IResourceType.PrepareAdoptionAsync"/>
    public async Task PrepareAdoptionAsync(IReadOnlyList<StoredRun> records)
    {
        DrainAbandonedOutput(records);
        foreach (var type in types) await type.PrepareAdoptionAsync([.. records.Where(record => record.Type == type.Descriptor.Name)]);
    }

    /// <summary>Returns the processes of a run.</summary>
    public ProcessFamily GetFamily(StoredRun record) =>
        new(GetMarkerVariable(record), leader: null, ControlGroup.Find(record.Group), services.Time);

    /// <summary>Returns the processes that have the marker of any run of this keeper, all of which end alike.</summary>
    public ProcessFamily GetFamilyOfAllRuns() => new(MarkerSuffix, leader: null, group: null, services.Time);

    /// <summary>Keeps reading the output of resources that an earlier keeper left running, which would otherwise block on it.</summary>
    private void DrainAbandonedOutput(IReadOnlyList<StoredRun> held)
    {
        foreach (var path in _folders.ListPipes())
        {
            if (!ulong.TryParse(Path.GetFileName(path), CultureInfo.InvariantCulture, out var number)
                || held.Any(each => each.StartNumber == number))
                continue;
            var record = new StoredRun("_abandoned", number, "", "", 0, RunState.Running, Trace: null);
            if (GetFamily(record).ListRunning().Count > 0) _abandonedOutput.Add(new ServiceOutput(OpenOutput(record)));
            else File.Delete(path);
        }
    }

    private IResource AddHealthCheck(IResource resource, StoredRun record, HoldFlag hold) =>
        ResourceCommonSettings.Parse(record.Settings) is { Health: { } health } settings
            ? new HealthCheckedResource(
                resource, CreateCheck(record, settings, health), health, TimeSpan.FromMilliseconds(settings.StartTimeoutMs),
                record.State is RunState.Starting, hold, text => services.Log.WriteLine($"{record.Name}: {text}"), services.Time)
            : resource;

    private IHealthCheck CreateCheck(StoredRun record, ResourceCommonSettings settings, HealthSettings health) =>
        health.Command is { } command
            ? new CommandCheck(
                command, settings, $"MEMBERSHIP_CHECK={record.StartNumber}@{services.Directory}", services.Children,
                () => OpenCommandOutput(record, "check"), services.Time)
            : CreateNetworkCheck(health, services.Time);

    /// <summary>Creates an HTTP, HTTPS or TCP check.</summary>
    internal static IHealthCheck CreateNetworkCheck(HealthSettings health, TimeProvider time)
    {
        var url = health.GetUrl();
        if (health.Tcp is not null) return new TcpCheck(url);
        return new HttpCheck(
            url, health, health.Https is null ? null : new(health.Host ?? url.IdnHost, health.CaFile, health.Verify), time);
    }

    /// <summary>
    /// Returns the marker variable for a run. It includes the directory, because other keepers may use the same start numbers.
    /// </summary>
    private string MarkerSuffix => $"@{services.Directory}";

    private string GetMarkerVariable(StoredRun record) => $"MEMBERSHIP_HOLD={record.StartNumber}{MarkerSuffix}";

    private ResourceOutputPipe OpenOutput(StoredRun record, OutputTail? tail = null) =>
        _folders.OpenLogged($"{record.StartNumber}", record.Name, tail);

    private CommandOutputPipe OpenCommandOutput(StoredRun record, string purpose) =>
        _folders.OpenForCommand($"{record.StartNumber}.{purpose}");
}
