using System.Text;
using Membership.Keeper.Processes;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Systemd;

/// <summary>
/// Gives each exclusive unit a persistent drop-in, its gate. systemd then skips every start for which the unit has none of the
/// <see cref="UnitPermits"/>, also at boot. A condition stops nothing, and unlike an assertion it does not fail a package's start.
/// </summary>
/// <remarks>Thread-safe. The gates stay as they are until a daemon has listed the cluster's units.</remarks>
/// <param name="directory">The keeper's runtime directory.</param>
internal sealed class UnitGates(string directory, UnitPermits permits, ChildProcesses children, KeeperLog log, TimeProvider time)
{
    private const string ConditionKey = "ConditionPathExists=";

    private static readonly TimeSpan CommandTimeout = TimeSpan.FromSeconds(30);

    /// <summary>The interval for finding new parts, and gates that were edited.</summary>
    private static readonly TimeSpan CheckInterval = TimeSpan.FromMinutes(1);

    /// <summary>Exists from a change until systemd has loaded it, so that the next keeper makes up for a missing reload.</summary>
    private readonly string _reloadMarker = Path.Combine(directory, "gates.reload");

    private readonly Lock _gate = new();
    private IReadOnlyList<ClusterUnit>? _units;
    private Task _update = Task.CompletedTask;
    private Task _change = Task.CompletedTask;
    private long? _checkedAt;   // Null if the last update did not get through.
    private volatile string? _failure;
    private volatile IReadOnlyList<string> _paths = [];   // systemctl revert deletes such a file.

    /// <summary>Completes when the latest list of units has been applied, or that has failed.</summary>
    public Task Settled
    {
        get
        {
            lock (_gate) return _change;
        }
    }

    public void Configure(KeeperCommand.SetUnitGates command)
    {
        permits.SetExceptions(command.Allowed, command.Denied);

        // systemctl rejects a whole query that names a template.
        List<ClusterUnit> units =
            [.. command.Units.Where(static each => UnitDropIns.IsValidUnitName(each.Unit) && each.Unit.Split('@') is not [_, ['.', ..]])];
        lock (_gate)
        {
            if (_units?.SequenceEqual(units) == true) return;
            _units = units;
            _change = BeginUpdate(units);
        }
    }

    /// <summary>Restores the permits, and the gates if their check is due. Call it periodically.</summary>
    public void Refresh()
    {
        permits.Refresh();
        lock (_gate)
        {
            var isCurrent = _checkedAt is { } at && (_units is [] || time.GetElapsedTime(at) < CheckInterval);
            if (_units is { } units && _update.IsCompleted && !(isCurrent && _paths.All(File.Exists))) _ = BeginUpdate(units);
        }
    }

    /// <summary>Returns why an exclusive unit may lack its gate, or null.</summary>
    public string? FindFailure(string unit)
    {
        lock (_gate) return _failure is { } failure && _units?.Any(each => each.Unit == unit && each.IsExclusive) == true ? failure : null;
    }

    private Task BeginUpdate(IReadOnlyList<ClusterUnit> units)
    {
        var previous = _update;
        _update = Task.Run(async () =>
        {
            await previous.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            var isDone = !SystemdService.IsHostBooted || await TryUpdateAsync(units);
            lock (_gate) _checkedAt = isDone ? time.GetTimestamp() : null;
        });
        _update.LogOnFailure("updating the gates of exclusive units");
        return _update;
    }

    /// <summary>Returns false if systemd did not respond.</summary>
    private async Task<bool> TryUpdateAsync(IReadOnlyList<ClusterUnit> units)
    {
        try
        {
            using var outputPipe = new CommandOutputPipe(Path.Combine(directory, "gates.answer"));
            Task<string?> RunSystemctlAsync(params string[] arguments) =>
                SystemdService.QueryAsync(outputPipe, children, [SystemdService.SystemctlPath, .. arguments], CommandTimeout);

            var searchPaths = await RunSystemctlAsync("show", "--property=UnitPath", "--value");
            if (searchPaths?.Split(' ').FirstOrDefault(UnitDropIns.IsUnitDirectory) is not { } unitDirectory) return false;
            var members = await UnitGroups.FindMembersAsync(
                units.Any(static each => each.IsExclusive) ? units : [],
                names => RunSystemctlAsync(["show", $"--property={UnitGroups.Properties}", "--", .. names]));
            if (members is null) return false;
            Write(new UnitGateFiles(directory, unitDirectory), [.. members.Where(static member => member.Owner.IsExclusive)]);
            _failure = null;
            if (!File.Exists(_reloadMarker)) return true;
            if (await RunSystemctlAsync("daemon-reload") is null) return false;
            File.Delete(_reloadMarker);
        }
        catch (Exception e) when (e is ResourceException or IOException or UnauthorizedAccessException)
        {
            if (_failure != e.Message) log.WriteLine($"cannot update the gates of the exclusive units: {e.Message}");
            _failure = e.Message;
        }

        return true;
    }

    private void Write(UnitGateFiles files, List<UnitGroupMember> members)
    {
        foreach (var unit in files.ListUnits().Except(members.Select(static member => member.Unit)))
        {
            File.WriteAllBytes(_reloadMarker, []);
            files.Delete(unit);
            log.WriteLine($"unit {unit} can be started outside the cluster again");
        }

        foreach (var member in members)
        {
            var path = files.GetPath(member.Unit);
            var present = File.Exists(path) ? File.ReadAllText(path) : null;

            // Where the resource never runs, a running unit is the host's own service. The file keeps that decision over its next stop.
            var isHostsOwn = !member.Owner.MayRunHere && (!present?.Contains(ConditionKey, StringComparison.Ordinal) ?? member.IsRunning);
            var text = isHostsOwn
                ? present ?? "# Written by membership-keeper: the cluster does not run this unit here, and leaves this host's own alone.\n"
                : BuildGate(member.Owner.Unit);
            if (text == present) continue;
            File.WriteAllBytes(_reloadMarker, []);
            files.Write(member.Unit, Encoding.UTF8.GetBytes(text));
            if (!isHostsOwn) log.WriteLine($"unit {member.Unit} now starts only when the cluster allows it");
        }

        _paths = members.ConvertAll(member => files.GetPath(member.Unit));
    }

    private string BuildGate(string owner) =>
        $"# Written by membership-keeper: {owner} must never run on two nodes, so only the cluster starts it.\n"
        + "# To start it by hand, first run mbr resource hold. If the cluster is down, make sure that it runs on no other node,\n"
        + "# and create the file below.\n"
        + $"[Unit]\n{ConditionKey}{permits.GetPath(owner).Replace("%", "%%", StringComparison.Ordinal)}\n";
}
