using System.Collections.Concurrent;
using Membership.Keeper.Output;
using Membership.Keeper.Resources;
using Membership.KeeperContract;

namespace Membership.Keeper.Runs;

/// <summary>Stops a copy that the cluster did not start. The copy never becomes a run.</summary>
internal sealed class UnmanagedCopyStopper(ResourceFactory factory, KeeperLog log)
{
    private readonly ConcurrentDictionary<string, Task> _stops = [];
    private ulong _lastNumber = ulong.MaxValue;   // names the files of a stop; no grant gets such a number

    /// <summary>Returns the latest stop of a resource. Until it is complete, a start must wait and a probe proves nothing.</summary>
    public Task WaitAsync(string name) => _stops.GetValueOrDefault(name, Task.CompletedTask);

    /// <summary>Begins the stop, unless one is in progress. Needs <see cref="ActiveDaemon.Gate"/>.</summary>
    /// <param name="held">The keeper's runs.</param>
    public void Begin(KeeperCommand.StopUnmanaged command, IReadOnlyList<RunRecord> held, Action<KeeperEvent> respond)
    {
        var (name, type, settings) = command.Target;
        if (!WaitAsync(name).IsCompleted) return;
        var record = new StoredRun(name, _lastNumber--, type, settings, command.StopTimeoutMs, RunState.Stopping, Trace: null);
        var stop = Task.Run(async () =>
        {
            var error = FindObstacle(record, held) ?? await StopAsync(record);
            log.WriteLine($"{name}: the unmanaged copy {(error is null ? "was stopped" : $"was not stopped: {error}")}");
            return new KeeperEvent.UnmanagedStopEnded(name, error);
        });
        _stops[name] = stop;
        RespondAsync().LogOnFailure($"stopping the unmanaged copy of {name}");

        async Task RespondAsync() => respond(await stop);
    }

    private static string? FindObstacle(RunRecord copy, IReadOnlyList<RunRecord> held)
    {
        if (!Supervisor.IsValidName(copy.Name) || !ResourceDescriptor.Named(copy.Type).CanProbe) return "it cannot be found on this host";
        return held.FirstOrDefault(run => run.Name == copy.Name || ListClaims(run).Intersect(ListClaims(copy)).Any()) is { } same
            ? $"the cluster runs it here as {same.Name}"
            : null;

        static IReadOnlyList<ResourceClaim> ListClaims(RunRecord run) =>
            ResourceDescriptor.Named(run.Type).ListClaims(run.Name, run.Settings);
    }

    private async Task<string?> StopAsync(StoredRun record)
    {
        IResource? resource = null;
        try
        {
            resource = factory.Create(record, new HoldFlag(false), static () => true, static () => null);
            await resource.StopUnmanagedAsync(TimeSpan.FromMilliseconds(record.StopTimeoutMs));
            return null;
        }
        catch (Exception e) when (e is ResourceException or StopException)
        {
            if (resource is not null) await resource.AbandonAsync();
            return new SecretScanner(RunSecrets.Read(record.Settings)).HideInMessage(e.Message);
        }
    }
}
