using System.Text.Json.Nodes;

namespace Membership.Configuration;

/// <summary>Parses the keys of <c>type: drbd</c> into the settings that the keeper reads.</summary>
internal static class DrbdSettingsReader
{
    public static readonly string[] Keys = ["resource"];

    public static JsonObject Read(YamlMapBinder map)
    {
        const string Form = "the name of one resource in DRBD's configuration";
        const string Remedy = "Example: resource: r0.";
        map.Require("resource", $"Set it to {Form}. {Remedy}");
        if (map.ReadString("resource", Form, Remedy) is not { } name) return [];
        if (name is "" or "all" || !char.IsAsciiLetterOrDigit(name[0])
            || !name.All(static c => char.IsAsciiLetterOrDigit(c) || c is '_' or '-' or '.'))
            map.AddError("resource", $"is {Printable.Quote(name)}, but must be {Form}. {Remedy}");
        return new JsonObject { ["resource"] = name };
    }
}
