using System.Collections.Immutable;
using Membership.Links;
using Membership.Simulation.Plans;
using Membership.Tests.Edits;

namespace Membership.Simulation.Workloads;

/// <summary>Chooses the configuration of a run, and edits it.</summary>
internal sealed class FileEditor
{
    public static readonly string[] Edits =
        ["rename", "rename", "retype", "replace", "remove", "add", "roll-back", "roll-back", "share-disk", "reuse", "change"];

    private readonly List<ImmutableList<Service>> _earlier = [];
    private int _lastNumber;

    public FileEditor(Choices settings, IReadOnlyList<NodeId> nodes)
    {
        var orders = settings.Text("prefer", FormatOrders(static _ => 0), random => FormatOrders(_ => random.Next(1000))).Split(',');
        Original =
        [
            new("data", "data", "mount") { Disk = "a", IsExclusive = true, Prefer = Prefer(0) },
            new("db", "db", "script") { Needs = "data", IsExclusive = true },
            new("web", "web", "process") { Needs = "db" },
            new("address", "address", "ip") { Needs = settings.Pick("address.needs", ["db", "web"]) },
            new("files", "files", "mount") { Disk = "b", IsExclusive = true, Prefer = Prefer(1) },
            new("cache", "cache", "process") { IsClone = true },
            new("app", "app", "script") { Needs = "cache", IsExclusive = true, Prefer = Prefer(2) },
            new("mail", "mail", "process") { IsExclusive = true, Prefer = Prefer(3) },
        ];

        NodeId[] Prefer(int index) => [.. nodes.OrderBy(node => orders[index].IndexOf(node.ToString(), StringComparison.Ordinal))];

        string FormatOrders(Func<NodeId, int> rank) =>
            string.Join(',', Enumerable.Range(0, 4).Select(_ => string.Concat(nodes.OrderBy(rank))));
    }

    public ImmutableList<Service> Original { get; }

    /// <summary>Returns true if two mounts name one disk, which only their keepers can find out.</summary>
    public static bool HasHiddenConflict(IEnumerable<Service> file) =>
        file.Select(static service => service.Disk).OfType<string>().CountBy(static disk => disk).Any(static disk => disk.Value > 1);

    /// <summary>Returns an edited file. An edit that does not fit the service changes its settings instead.</summary>
    public ImmutableList<Service> Edit(OperatorIntent intent, string what, Service service, Func<Service> chooseOther)
    {
        var (file, number) = (intent.File, ++_lastNumber);
        var renamed = service with { Name = $"{service.Thing}{number}" };
        var retyped = service.Type switch { "script" => "process", "process" => "script", var same => same };
        var missing = Original.Where(
            each => intent.FindByThing(each.Thing) is null && (each.Needs is null || intent.FindByThing(each.Needs) is not null));
        var edited = what switch
        {
            "rename" => file.Replace(service, renamed),
            "retype" => file.Replace(service, service with { Type = retyped }),
            "replace" => file.Replace(service, renamed with { Type = retyped, Revision = number }),
            "remove" when intent.ListDependents(service).Count() < file.Count => file.RemoveRange(intent.ListDependents(service)),
            "add" when missing.FirstOrDefault() is { } added => file.Add(added with { Name = $"{added.Thing}{number}" }),
            "roll-back" when _earlier.Count > 0 => _earlier[^1],
            "share-disk" when service.Disk is not null && chooseOther() is { Disk: not null } other && service != other =>
                file.Replace(service, service with { Disk = other.Disk }).Replace(other, other with { Disk = service.Disk }),
            "share-disk" when service.Disk is not null =>
                file.Add(service with { Name = $"twin{number}", Thing = $"twin{number}", Revision = number }),
            "reuse" when service.Disk is null && service.IsExclusive =>
                file.Replace(service, renamed).Add(service with { Thing = $"new{number}" }),
            _ => file.Replace(service, service with { Revision = number }),
        };
        _earlier.Add(file);
        return edited;
    }
}
