using Membership.Keeper.Addresses;
using Membership.Keeper.Processes;
using Membership.KeeperContract;

namespace Membership.Keeper.Resources;

/// <summary>Looks for what runs on this machine though the cluster has not started it: at boot, by hand, by a socket or timer, or as an address of the machine's own.</summary>
/// <remarks>A unit, a script and an address can be asked for. A program of type <c>process</c> looks like any other of its kind.</remarks>
/// <param name="directory">The keeper's.</param>
internal sealed class Lookout(string directory, Cards cards, Children children, KeeperLog log)
{
    private const string StartsByItself = "starts-by-itself";

    private readonly UnitDropIns _dropIns = new(directory, children, log);
    private HashSet<SeenRemark> _said = [];

    private static readonly TimeSpan SystemdMax = TimeSpan.FromSeconds(10);

    /// <summary>Names of those that run, and what an operator should know. What does not answer is not known to run.</summary>
    /// <param name="held">What the cluster has here: only who else starts it is looked for.</param>
    /// <exception cref="ResourceException">Nobody can be asked now.</exception>
    public async Task<(IReadOnlySet<string> Names, IReadOnlyList<SeenRemark> Remarks)> LookAsync(IReadOnlyList<KeeperCommand.Seek> sought, IReadOnlyList<KeeperCommand.Seek> held)
    {
        using var answers = new AnswerPipe(Path.Combine(directory, "look.answer"));
        var (units, remarks) = await UnitsAsync([.. sought, .. held], answers);
        HashSet<string> seen = [.. Addresses(sought), .. units];
        foreach (var each in sought)
        {
            if (each.Type == "script" && await RunsAsync(each, answers)) seen.Add(each.Name);
        }

        foreach (var remark in remarks.Where(remark => !_said.Contains(remark))) log.Say($"{remark.Name}: {remark.Text}. Type: {remark.Command}");
        _said = [.. remarks];
        return (seen, remarks);
    }

    /// <summary>Tells systemd which units the cluster has on this machine, as they are in its configuration or run here.</summary>
    public Task TellSystemdAsync(IEnumerable<KeeperCommand.Seek> resources) => _dropIns.TellAsync(Units(resources).Select(static each => each.Unit));

    /// <summary>The keeper ends for good.</summary>
    public Task LeaveSystemdAsync() => _dropIns.ForgetAsync();

    private IEnumerable<string> Addresses(IReadOnlyList<KeeperCommand.Seek> sought) =>
        sought.Where(each => each.Type == "ip" && TryParse(() => IpSettings.Parse(each.Settings)) is ({ } address, _, _) && cards.Owner(address) is not null).Select(static each => each.Name);

    private static List<(string Name, string Unit)> Units(IEnumerable<KeeperCommand.Seek> resources) =>
        [.. resources.Where(static each => each.Type == "systemd").Select(each => (each.Name, TryParse(() => SystemdSettings.Parse(each.Settings))?.Unit)).Where(static each => each.Unit is not null).Select(static each => (each.Name, each.Unit!))];

    /// <summary>One question for all of them: a machine may have hundreds. And one for all sockets, timers and paths that start them.</summary>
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
            if (state.GetValueOrDefault("UnitFileState") is "enabled" or "enabled-runtime") remarks.Add(new SeenRemark(name, StartsByItself, $"unit {unit} is started at boot, where only the cluster may start it", $"systemctl disable {unit}"));
            remarks.AddRange(TriggersOf(state).Where(armed.Contains).Select(trigger => new SeenRemark(name, StartsByItself, $"unit {unit} is started by {trigger} too, where only the cluster may start it", $"systemctl disable --now {trigger}")));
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
            if (!settings.Monitor) return false;   // its status may have side effects, or always report a running service
            var service = new ScriptService(settings);
            var (how, text) = await answers.AskAsync(children, new ProgramStart(service.Status, "/", ProgramEnvironment.Of(service.Environment, SystemdService.LookMark)), TimeSpan.FromMilliseconds(settings.CheckTimeoutMs));
            return how is { } ended && service.Read(ended, text).State == ServiceState.Running && !await IsMaskedAsync(service, answers);
        }
        catch (ResourceException)
        {
            return false;   // there is no such script on this machine
        }
    }

    /// <summary>Then its script says that all is well.</summary>
    private async Task<bool> IsMaskedAsync(ScriptService service, AnswerPipe answers) =>
        service.Unit is { } unit && await SystemdService.AskAsync(answers, children, SystemdService.LoadStateOf(unit), SystemdMax) == "masked";

    /// <summary>Settings that are wrong are told when the resource is to start.</summary>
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
