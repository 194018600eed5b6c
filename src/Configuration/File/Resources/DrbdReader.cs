using Membership.ResourceTypes;
using static Membership.Configuration.ValueShapes;

namespace Membership.Configuration;

/// <summary>The keys of <c>type: drbd</c>.</summary>
internal sealed class DrbdReader() : ResourceReader(Table)
{
    private static readonly KeySection Table = new(NameOf<DrbdSettings>(),
    [
        new("resource", AnyName)
        {
            Meaning = "The name of the resource in DRBD's configuration.",
            IsRequired = true,
        },
    ])
    {
        Summary = "a [DRBD device](../recipes/drbd.md) that is mirrored between two nodes",
        AlsoRequires = ["copies"],
        Example = """{ "resource": "r0", "copies": ["n1", "n2"] }""",
    };

    public override string ReadSettings(YamlMapBinder map, IReadOnlyList<NodeConfiguration> nodes)
    {
        const string Form = "the name of one resource in DRBD's configuration";
        const string Remedy = "Example: resource: r0.";
        map.Require("resource", $"Set it to {Form}. {Remedy}");
        if (map.ReadString("resource", Form, Remedy) is not { } name) return SettingsJson.Write(new DrbdSettings(""));
        if (name is "" or "all" || !char.IsAsciiLetterOrDigit(name[0])
            || !name.All(static c => char.IsAsciiLetterOrDigit(c) || c is '_' or '-' or '.'))
            map.AddError("resource", $"is {Printable.Quote(name)}, but must be {Form}. {Remedy}");
        return SettingsJson.Write(new DrbdSettings(name));
    }

    public override void Complete(ResourceList resources)
    {
        foreach (var (spec, map) in resources.Items)
        {
            if (spec.Replication is null || spec.FindSettings<DrbdSettings>() is null) continue;
            if (!spec.Exclusive)
                map.AddError("exclusive", "is false, but DRBD cannot be promoted while its old primary may be running. Delete the line.");
            ReplicationValidator.CheckOwnData<DrbdSettings>(spec, map, resources, "resource", static settings => settings.Resource);
        }
    }
}
