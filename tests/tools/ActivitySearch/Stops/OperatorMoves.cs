using System.Collections.Immutable;
using Membership.Failover;
using Membership.Tests.Edits;

namespace Membership.ActivitySearch.Stops;

/// <summary>The commands and edits of the search, and its two delays: probes that hang, and a keeper that is late.</summary>
internal static class OperatorMoves
{
    /// <summary>A mount under a database under a web server, and a second mount. All start on the first node.</summary>
    public static readonly ImmutableList<Service> Original =
    [
        new("data", "data", "mount") { Disk = "a", IsExclusive = true, Prefer = StopWorld.Nodes },
        new("db", "db", "script") { Needs = "data", IsExclusive = true },
        new("web", "web", "process") { Needs = "db" },
        new("files", "files", "mount") { Disk = "b", IsExclusive = true, Prefer = StopWorld.Nodes },
    ];

    public static IEnumerable<Move> List(StopWorld world) => ListCommands(world).Concat(ListDelays(world)).Concat(
        from edit in ListEdits(world)
        let isRename = edit.Text.StartsWith("rename", StringComparison.Ordinal)
        select new Move(edit.Text, next => Reload(next, edit.File) with { HasRenamed = next.HasRenamed || isRename }));

    public static StopWorld Reload(StopWorld world, ImmutableList<Service> file)
    {
        var (specs, before) = (Service.Expand(file, StopWorld.Nodes), world.Intent);
        var digest = ResourceSpecCodec.Digest(specs);
        world.Table.AddConfiguration(digest, specs);
        var (members, second) = (world.Table.State.Members, StopWorld.Nodes[1]);
        members[second] = members[second] with { Digest = digest };
        world.Order(StopWorld.Nodes[0], new Operation.ConfigurationRead(digest));

        // Whether a hold passes to a name that returns depends on how soon it does. The operator sees which are shown.
        var held = world.Table.State.Catalog.Entries.Where(entry => entry.Activity.IsHeld && (before.Held.Contains(entry.Name)
            || !before.File.Exists(service => service.Name == entry.Name))).Select(static entry => entry.Name);
        var kept = before.Held.Where(name => before.File.Exists(each => each.Name == name));
        return world with
        {
            EarlierFile = before.File,
            HasForcedStop = world.HasForcedStop || file.Count < before.File.Count,
            Intent = before with { File = file, Held = [.. held, .. kept] },
        };
    }

    private static IEnumerable<Move> ListCommands(StopWorld world)
    {
        var (intent, first, second) = (world.Intent, StopWorld.Nodes[0], StopWorld.Nodes[1]);
        foreach (var service in intent.File.Where(static service => service.Thing is "db" or "files"))
        {
            // A release also covers a former name under which the service still runs.
            var names = world.Running.Select(static run => run.Service).Where(each => each == service with { Name = each.Name });
            var (name, others) = (service.Name, intent.Held.Except(names.Append(service).Select(static each => each.Name)));
            yield return intent.Held.Contains(name)
                ? Command("release", name, ResourceAction.Release, intent with { Held = others })
                : Command("hold", name, ResourceAction.Hold, intent with { Held = intent.Held.Add(name) });
        }

        var isOn = intent.Vacated.IsEmpty;
        yield return Submit(
            isOn ? "standby n1" : "online n1", new Operation.Standby(first, isOn), intent with { Vacated = isOn ? [first] : [] });
        if (intent.FindByThing("data") is not { } data) yield break;
        var moved = intent with { Moves = intent.Moves.SetItem("data", second) };
        yield return Submit($"move {data.Name}", new Operation.ResourceCommand(data.Name, ResourceAction.Move, second), moved);
        yield return Command("stop", data.Name, ResourceAction.Stop, intent with { Stopped = ["data"] });
        var restart = Command("restart", data.Name, ResourceAction.Restart, intent);
        yield return restart with
        {
            Apply = next => restart.Apply(next) with
            {
                Running =
                    next.Running.ConvertAll(static each => each.Service.Thing == "data" ? each with { IsRestartRequested = true } : each),
            },
        };
    }

    private static IEnumerable<Move> ListDelays(StopWorld world)
    {
        if (!world.AreProbesMute) yield return new Move("mute n2", static next => next with { AreProbesMute = true });
        if (world.IsKeeperLate) yield break;
        var late = Submit("delay n1", new Operation.KeeperChanged(IsThere: false), world.Intent);
        yield return late with { Apply = next => late.Apply(next) with { IsKeeperLate = true } };
    }

    private static IEnumerable<(string Text, ImmutableList<Service> File)> ListEdits(StopWorld world)
    {
        var (intent, file, number) = (world.Intent, world.Intent.File, world.StepCount + 1);
        foreach (var service in file.Where(static service => service.Thing is "data" or "db"))
        {
            var (name, fresh, type) = (service.Name, $"{service.Thing}{number}", service.Type == "script" ? "process" : service.Type);
            yield return ($"rename {name}", file.Replace(service, service with { Name = fresh }));
            yield return ($"change {name}", file.Replace(service, service with { Revision = number }));
            yield return ($"replace {name}", file.Replace(service, service with { Name = fresh, Type = type, Revision = number }));
            yield return ($"remove {name}", file.RemoveRange(intent.ListDependents(service)));
            if (type != service.Type) yield return ($"retype {name}", file.Replace(service, service with { Type = type }));
        }

        if (world.EarlierFile is { } earlier) yield return ("roll back", earlier);
        if (intent.FindByThing("data") is not { } data || intent.FindByThing("files") is not { } files) yield break;
        yield return ("swap disks", file.Replace(data, data with { Disk = files.Disk }).Replace(files, files with { Disk = data.Disk }));
        if (intent.FindByThing("twin") is null)
            yield return ("add twin", file.Add(data with { Name = "twin", Thing = "twin", Revision = 9, Prefer = [StopWorld.Nodes[1]] }));
    }

    private static Move Command(string verb, string name, ResourceAction action, OperatorIntent intent) =>
        Submit($"{verb} {name}", new Operation.ResourceCommand(name, action, default), intent);

    private static Move Submit(string text, Operation operation, OperatorIntent intent) => new(text, next =>
    {
        next.Order(StopWorld.Nodes[0], operation);
        return next with { Intent = intent, HasForcedStop = next.HasForcedStop || !intent.Vacated.IsEmpty };
    });
}
