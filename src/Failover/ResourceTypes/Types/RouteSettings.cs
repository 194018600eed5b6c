using System.Net;
using System.Text.Json.Serialization;

namespace Membership.ResourceTypes;

/// <summary>The settings of a <c>route</c> resource.</summary>
/// <param name="To">The destination with its prefix length.</param>
public sealed record RouteSettings(
    string To,
    string? Via = null,
    string? Source = null,
    string? Interface = null,
    [property: JsonPropertyName("table")] uint? ConfiguredTable = null,
    uint Metric = 0)
{
    private const uint MainTable = 254;

    private static readonly SettingsReader Reader = new("route");

    [JsonIgnore]
    public uint Table => ConfiguredTable ?? MainTable;

    /// <exception cref="ResourceException">The settings are invalid.</exception>
    public static RouteSettings Parse(string text)
    {
        var settings = Reader.Read<RouteSettings>(text);
        Reader.Require(IPNetwork.TryParse(settings.To, out _), "to must be a network");
        Reader.Require(
            new[] { settings.Via, settings.Source }.All(static each => each is null || IPAddress.TryParse(each, out _)),
            "via and source must be IP addresses");
        return settings;
    }
}
