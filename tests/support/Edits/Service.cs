using Membership.Failover;
using Membership.Links;
using Membership.ResourceTypes;

namespace Membership.Tests.Edits;

/// <summary>One entry of the simulated configuration file, with the real thing that it manages.</summary>
/// <param name="Name">The name in the file.</param>
/// <param name="Thing">What it really is, under any name, type and settings: a program, an address or a mount point.</param>
/// <param name="Type">The resource type.</param>
internal sealed record Service(string Name, string Thing, string Type)
{
    /// <summary>The thing that it runs with and cannot do without.</summary>
    public string? Needs { get; init; }

    /// <summary>For a mount, the disk. Each revision names it by another path.</summary>
    public string? Disk { get; init; }

    /// <summary>Changes the settings, but not what they refer to.</summary>
    public int Revision { get; init; }

    public bool IsExclusive { get; init; }

    public bool IsClone { get; init; }

    public NodeId[] Prefer { get; init; } = [];

    public string Settings => Type switch
    {
        "mount" => SettingsJson.Write(new MountSettings($"/dev/{Disk}-path{Revision}", $"/{Thing}")),
        "ip" => SettingsJson.Write(new IpSettings("10.0.0.100", $"eth{Revision}")),
        "script" => SettingsJson.Write(new ScriptSettings($"/etc/init.d/{Thing}", [$"{Revision}"])),
        _ => SettingsJson.Write(new ProcessSettings([$"/bin/{Thing}", $"{Revision}"])),
    };

    /// <summary>Returns the instances of a file.</summary>
    public static ResourceSpec[] Expand(IReadOnlyList<Service> file, IEnumerable<NodeId> nodes) =>
    [
        .. file.SelectMany(service =>
        {
            var support = file.FirstOrDefault(other => other.Thing == service.Needs);
            var spec = new ResourceSpec(service.Name, service.Type, service.Settings)
            {
                With = support is { IsClone: false } ? support.Name : null,
                WithCopy = support is { IsClone: true } ? [support.Name] : [],
                Exclusive = service.IsExclusive,
                FencesOnStopFailure = service.IsExclusive,
                Prefer = service.Prefer,
            };
            return service.IsClone
                ? nodes.Select(node => spec with { Name = $"{spec.Name}@n{node}", CopyOf = spec.Name, Only = [node] })
                : [spec];
        }),
    ];
}
