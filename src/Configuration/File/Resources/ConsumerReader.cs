using Membership.ResourceTypes;

namespace Membership.Configuration;

/// <summary>The keys of <c>type: consumer</c>.</summary>
internal sealed class ConsumerReader() : ResourceReader(Table)
{
    private static readonly KeySection Table = new(NameOf<ConsumerSettings>(), [])
    {
        Summary = "[work inside your own application](dotnet.md#consumers), which is connected to its daemon",
    };

    public override string ReadSettings(YamlMapBinder map, IReadOnlyList<NodeConfiguration> nodes) =>
        SettingsJson.Write(new ConsumerSettings());

    public override string? AdviseOn(string foreignKey) =>
        foreignKey == "health" ? "A consumer runs inside your application, so the keeper cannot check it. Delete it." : null;
}
