using System.Globalization;
using Membership.V1;

namespace Membership.Web;

/// <summary>
/// Parses a what-if scenario from the page's query string, such as <c>power=1</c>, <c>cable=2/A</c> or <c>move=web/3</c>.
/// </summary>
public static class WhatIfQueryParser
{
    /// <summary>Converts query parameters to a simulation request. Invalid parameters are ignored.</summary>
    public static SimulateRequest Parse(IEnumerable<(string What, string Value)> query) =>
        new() { Suppositions = { query.Select(static each => Parse(each.What, each.Value)).OfType<Supposition>() } };

    private static Supposition? Parse(string key, string value)
    {
        var parts = value.Split('/');
        var node = uint.TryParse(parts[^1], NumberStyles.None, CultureInfo.InvariantCulture, out var last) ? last : 0;
        return (key, parts.Length) switch
        {
            ("power", 1) => new Supposition { Power = node },
            ("back", 1) => new Supposition { Back = node },
            ("standby", 1) => new Supposition { Standby = new SetNodeStandbyRequest { Node = node, Standby = true } },
            ("online", 1) => new Supposition { Standby = new SetNodeStandbyRequest { Node = node } },
            ("cable", 2) when uint.TryParse(parts[0], NumberStyles.None, CultureInfo.InvariantCulture, out var linkNode) =>
                new Supposition { Cable = new SupposedCable { Node = linkNode, Link = parts[1] } },
            ("move", 2) =>
                new Supposition { Act = new ActOnResourceRequest { Name = parts[0], Action = ResourceAction.Move, Node = node } },
            ("move" or "start" or "stop" or "restart" or "hold" or "release" or "clear", 1) => new Supposition
            {
                Act = new ActOnResourceRequest { Name = value, Action = Enum.Parse<ResourceAction>(key, ignoreCase: true) },
            },
            _ => null,
        };
    }
}
