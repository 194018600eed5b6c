using System.Globalization;
using Membership.Links;

namespace Membership.Configuration;

/// <summary>Parses <c>link_rates</c>, and checks that the rest of the configuration can work on a serial line.</summary>
internal static class LinkRateReader
{
    private const string Key = "link_rates";
    private const string Unit = "baud";
    private const string Remedy = "List one rate per link, such as [any, 115200baud].";
    private const int BaudMin = 115_200;

    /// <summary>Returns the baud rate of each link, with null for a network link. The list is empty if there is no serial link.</summary>
    public static IReadOnlyList<int?> Read(YamlMapBinder file, ClusterConfiguration configuration, ConfigurationErrorList errors)
    {
        var errorsBefore = errors.Errors.Count;
        List<int?> rates = [];
        foreach (var (text, at, path) in file.ReadStrings(Key, Remedy, "a rate", Remedy))
        {
            if (text == "any") rates.Add(null);
            else if (!text.EndsWith(Unit, StringComparison.Ordinal)
                || !int.TryParse(text.AsSpan(..^Unit.Length), NumberStyles.None, CultureInfo.InvariantCulture, out var baud))
                errors.Add(at, path, () => $"is {Printable.Quote(text)}, but must be any or a baud rate. {Remedy}");
            else if (baud < BaudMin)
                errors.Add(at, path, () => $"is {baud}{Unit}, which is too slow to renew leases. Run the line at {BaudMin}{Unit} or more.");
            else rates.Add(baud);
        }

        if (rates.Count == 0 || errors.Errors.Count > errorsBefore || configuration.Nodes.Count == 0) return [];
        var linkCount = configuration.Nodes[0].Links.Count;
        if (rates.Count != linkCount) file.AddError(Key, $"has length {rates.Count}, but the number of links is {linkCount}. {Remedy}");
        if (rates.Count != linkCount || rates.TrueForAll(static rate => rate is null)) return [];
        foreach (var conflict in FindConflicts(rates, configuration)) file.AddError(Key, $"has a serial link, {conflict}");
        return rates;
    }

    /// <summary>Formats the rates for the effective configuration.</summary>
    public static string Format(IReadOnlyList<int?> rates) =>
        rates.Count == 0 ? "any" : string.Join(',', rates.Select(static rate => rate is null ? "any" : $"{rate}{Unit}"));

    private static IEnumerable<string> FindConflicts(List<int?> rates, ClusterConfiguration configuration)
    {
        var (timing, lan, priorities) = (configuration.Timing, TimingConfiguration.Lan, configuration.LinkPriorities);
        if (configuration.Nodes.Count > 2)
            yield return $"which connects only two nodes, but there are {configuration.Nodes.Count}. Use a second network instead.";
        if (configuration.LinkPolicy != LinkPolicy.Passive)
            yield return "which must stay idle while a network link works. Set link_policy: passive.";
        if (timing.TokenTimeout < lan.TokenTimeout || timing.LinkDownTimeout < lan.LinkDownTimeout)
            yield return $"which needs a token of at least {Units.Format(lan.TokenTimeout)} and a link_down of at least "
                + $"{Units.Format(lan.LinkDownTimeout)}. Set timing: lan or wan.";
        var inOrderOfUse = Enumerable.Range(0, rates.Count).OrderByDescending(link => link < priorities.Count ? priorities[link] : 1);
        if (inOrderOfUse.SkipWhile(link => rates[link] is null).Any(link => rates[link] is null))
            yield return "which would be preferred to a network link. Give it the lowest number in link_priorities.";
    }
}
