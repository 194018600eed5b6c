using System.Collections.Immutable;
using Membership.Links;
using Membership.Tests.Edits;
using Membership.Virtual;

namespace Membership.Simulation.Edits;

/// <summary>Draws the configuration of a run, and random edits of it.</summary>
internal sealed class FileEditor
{
    private readonly SeededRandom _random;
    private readonly List<ImmutableList<Service>> _earlier = [];
    private int _lastNumber;

    public FileEditor(SeededRandom random, IReadOnlyList<NodeId> nodes)
    {
        _random = random;
        Original =
        [
            new("data", "data", "mount") { Disk = "a", IsExclusive = true, Prefer = Prefer() },
            new("db", "db", "script") { Needs = "data", IsExclusive = true },
            new("web", "web", "process") { Needs = "db" },
            new("address", "address", "ip") { Needs = random.Chance(0.5) ? "db" : "web" },
            new("files", "files", "mount") { Disk = "b", IsExclusive = true, Prefer = Prefer() },
            new("cache", "cache", "process") { IsClone = true },
            new("app", "app", "script") { Needs = "cache", IsExclusive = true, Prefer = Prefer() },
            new("mail", "mail", "process") { IsExclusive = true, Prefer = Prefer() },
        ];

        NodeId[] Prefer() => [.. nodes.OrderBy(_ => random.Next(1000))];
    }

    public ImmutableList<Service> Original { get; }

    /// <summary>Returns true if two mounts name one disk, which only their keepers can find out.</summary>
    public static bool HasHiddenConflict(IEnumerable<Service> file) =>
        file.Select(static service => service.Disk).OfType<string>().CountBy(static disk => disk).Any(static disk => disk.Value > 1);

    /// <summary>Returns an edited file and a description of the edit.</summary>
    public (ImmutableList<Service> File, string Description) Edit(OperatorIntent intent)
    {
        var file = intent.File;
        var (service, other) = (file[_random.Next(file.Count)], file[_random.Next(file.Count)]);
        var (name, number) = (service.Name, ++_lastNumber);
        var retyped = service.Type switch { "script" => "process", "process" => "script", var same => same };
        var missing = Original.Where(
            each => intent.FindByThing(each.Thing) is null && (each.Needs is null || intent.FindByThing(each.Needs) is not null));
        var edit = _random.Next(11) switch
        {
            0 or 1 => (file.Replace(service, service with { Name = $"{service.Thing}{number}" }), $"rename {name}"),
            2 => (file.Replace(service, service with { Type = retyped }), $"retype {name}"),
            3 =>
                (file.Replace(service, service with { Name = $"{service.Thing}{number}", Type = retyped, Revision = number }),
                    $"replace {name}"),
            4 when intent.ListDependents(service).Count() < file.Count =>
                (file.RemoveRange(intent.ListDependents(service)), $"remove {name}"),
            5 when missing.FirstOrDefault() is { } added =>
                (file.Add(added with { Name = $"{added.Thing}{number}" }), $"add {added.Thing}"),
            6 or 7 when _earlier.Count > 0 => (_earlier[^1], "roll back"),
            8 when service.Disk is not null && other.Disk is not null && service != other =>
                (file.Replace(service, service with { Disk = other.Disk })
                    .Replace(other, other with { Disk = service.Disk }), "swap disks"),
            8 when service.Disk is not null =>
                (file.Add(service with { Name = $"twin{number}", Thing = $"twin{number}", Revision = number }), $"mount {name} twice"),
            9 when service.Disk is null && service.IsExclusive =>
                (file.Replace(service, service with { Name = $"{service.Thing}{number}" })
                    .Add(service with { Thing = $"new{number}" }), $"reuse {name}"),
            _ => (file.Replace(service, service with { Revision = number }), $"change {name}"),
        };
        _earlier.Add(file);
        return edit;
    }
}
