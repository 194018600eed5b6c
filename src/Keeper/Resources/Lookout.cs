using Membership.Keeper.Addresses;
using Membership.Keeper.Processes;
using Membership.KeeperContract;

namespace Membership.Keeper.Resources;

/// <summary>Finds resources that run on this node although the cluster did not start them: started at boot, by hand, or by a socket or timer, or configured as one of the host's own addresses.</summary>
/// <remarks>Units, scripts and addresses can be queried. A <c>process</c> resource cannot be told apart from other instances of the same program.</remarks>
/// <param name="directory">The keeper's runtime directory.</param>
internal sealed class Lookout(string directory, Cards cards, Children children, KeeperLog log)
{
    private const string StartsByItself = "starts-by-itself";

    private readonly UnitDropIns _dropIns = new(directory, children, log);
    private HashSet<SeenRemark> _said = [];

    private static readonly TimeSpan SystemdMax = TimeSpan.FromSeconds(10);

    /// <summary>Returns the names of the resources found running, and warnings for the operator. A resource whose status query fails is not reported as running.</summary>
    /// <param name="held">The resources that the cluster runs on this node. They are checked only for other ways of being started.</param>
    /// <exception cref="ResourceException">The queries cannot be run at the moment.</exception>
    public async Task<(IReadOnlySet<string> Names, IReadOnlyList<SeenRemark> Remarks)> LookAsync(IReadOnlyList<KeeperCommand.Seek> sought, IReadOnlyList<KeeperCommand.Seek> held)
    {
        using var answers = new AnswerPipe(Path.Combine(directory, "look.answer"));
        var (units, remarks) = await UnitsAsync([.. sought, .. held], answers);
        HashSet<string> seen = [.. Addresses(sought), .. units];
        foreach (var each in sought)
        {
            if (each.Type == "script" && await RunsAsync(each, answers)) seen.Add(each.Name);
        }

        foreach (var remark in remarks.Where(remark => !_said.Contains(remark))) log.Say($"{remark.Name}: {remark.Text}. Run: {remark.Command}");
        _said = [.. remarks];
        return (seen, remarks);
    }

    /// <summary>Updates the systemd drop-ins for the cluster's units, meaning those configured for this node or running on it.</summary>
    public Task TellSystemdAsync(IEnumerable<KeeperCommand.Seek> resources) => _dropIns.TellAsync(Units(resources).Select(static each => each.Unit));

    /// <summary>Removes the systemd drop-ins when the keeper shuts down permanently.</summary>
    public Task LeaveSystemdAsync() => _dropIns.ForgetAsync();

    private IEnumerable<string> Addresses(IReadOnlyList<KeeperCommand.Seek> sought) =>
        sought.Where(each => each.Type == "ip" && TryParse(() => IpSettings.Parse(each.Settings)) is ({ } address, _, _) && cards.Owner(address) is not null).Select(static each => each.Name);

    private static List<(string Name, string Unit)> Units(IEnumerable<KeeperCommand.Seek> resources) =>
        [.. resources.Where(static each => each.Type == "systemd").Select(each => (each.Name, TryParse(() => SystemdSettings.Parse(each.Settings))?.Unit)).Where(static each => each.Unit is not null).Select(static each => (each.Name, each.Unit!))];

    /// <summary>Queries all units with one systemctl call, because a node may have hundreds. A second call covers the sockets, timers and path units that trigger them.</summary>
    private async Task<(IEnumerable<string> Running, IReadOnlyList<SeenRemark> Remarks)> UnitsAsync(IReadOnlyList<KeeperCommand.Seek> resources, AnswerPipe answers)
    {
        var units = Units(resources);
        if (units.Count == 0) return ([], []);
        var states = await StatesAsync(units.Select(static each => each.Unit), units.Count, answers);
        var triggers = states.SelectMany(TriggersOf).Distinct().ToList();
        var armed = triggers.Count == 0 ? [] : triggers.Zip(await StatesAsync(triggers, triggers.Count, answers)).Where(static each => SystemdService.IsUp(each.Second.GetValueOrDefault("ActiveState", ""))).Select(static each => each.First).ToHashSet();
        List<SeenRemark> remarks = [];
        foreach (var ((name, unit), state) in units.Zip(states))
        {
            if (state.GetValueOrDefault("UnitFileState") is "enabled" or "enabled-runtime") remarks.Add(new SeenRemark(name, StartsByItself, $"unit {unit} is enabled to start at boot, but only the cluster may start it", $"systemctl disable {unit}"));
            remarks.AddRange(TriggersOf(state).Where(armed.Contains).Select(trigger => new SeenRemark(name, StartsByItself, $"unit {unit} is also triggered by {trigger}, but only the cluster may start it", $"systemctl disable --now {trigger}")));
        }

        return (units.Where((_, place) => SystemdService.IsUp(states[place].GetValueOrDefault("ActiveState", ""))).Select(static each => each.Name), remarks);
    }

    private async Task<IReadOnlyList<IReadOnlyDictionary<string, string>>> StatesAsync(IEnumerable<string> units, int count, AnswerPipe answers) =>
        UnitText.Read(await SystemdService.AskAsync(answers, children, SystemdService.StatesOf(units), SystemdMax) ?? "", count);

    private static string[] TriggersOf(IReadOnlyDictionary<string, string> unit) => unit.GetValueOrDefault("TriggeredBy", "").Split(' ', StringSplitOptions.RemoveEmptyEntries);

    private async Task<bool> RunsAsync(KeeperCommand.Seek script, AnswerPipe answers)
    {
        try
        {
            var settings = ScriptSettings.Parse(script.Settings);
            if (!settings.Monitor) return false;   // Its status action may have side effects, or may always report a running service.
            var service = new ScriptService(settings);
            var (how, text) = await answers.AskAsync(children, new ProgramStart(service.Status, "/", ProgramEnvironment.Of(service.Environment, SystemdService.LookMark)), TimeSpan.FromMilliseconds(settings.CheckTimeoutMs));
            return how is { } ended && service.Read(ended, text).State == ServiceState.Running && !await IsMaskedAsync(service, answers);
        }
        catch (ResourceException)
        {
            return false;   // The script does not exist on this node.
        }
    }

    /// <summary>Returns whether the script's systemd unit is masked, in which case the script reports success without doing anything.</summary>
    private async Task<bool> IsMaskedAsync(ScriptService service, AnswerPipe answers) =>
        service.Unit is { } unit && await SystemdService.AskAsync(answers, children, SystemdService.LoadStateOf(unit), SystemdMax) == "masked";

    /// <summary>Parses settings and ignores errors. Invalid settings are reported when the resource is started.</summary>
    private static T? TryParse<T>(Func<T> parse)
    {
        try
        {
            return parse();
        }
        catch (ResourceException)
        {
            return default;
        }
    }
}
