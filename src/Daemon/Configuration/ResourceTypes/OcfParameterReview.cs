using System.Globalization;
using Membership.Settings.Agents;

namespace Membership.Daemon.Configuration.ResourceTypes;

/// <summary>Checks the parameters of one <c>ocf</c> resource against its agent's metadata.</summary>
internal sealed class OcfParameterReview(ConfigurationErrorList errors, OcfResourceEntry entry, AgentMetadata metadata)
{
    /// <summary>The parameters that the agents' shell library reads, and that no agent lists.</summary>
    private static readonly string[] LibraryParameters = ["trace_ra", "trace_file", "trace_dir"];

    /// <summary>The spellings that agents understand. They take any other word as false.</summary>
    private static readonly string[] Booleans =
        ["true", "True", "TRUE", "yes", "YES", "on", "ON", "1", "false", "False", "FALSE", "no", "No", "NO", "off", "Off", "OFF", "0"];

    private string ListingAdvice => $"List its parameters with: mbr resource agents {entry.Agent}";

    public void Check()
    {
        foreach (var (name, value, path) in entry.ReadValues("parameters"))
        {
            if (CheckName(name, path) is { } parameter) CheckValue(parameter, value, path);
        }

        foreach (var (name, _, path) in entry.ReadValues("secret_files")) CheckName(name, path);
        var configured = entry.ReadValues("parameters").Concat(entry.ReadValues("secret_files"))
            .Select(static each => each.Name.Text).ToHashSet();
        foreach (var parameter in metadata.Parameters.Where(static each => each is { IsRequired: true, IsDeprecated: false, Default: "" }))
        {
            if (configured.Contains(parameter.Name) || configured.Contains(parameter.Obsoletes)
                || metadata.Parameters.Any(former => former.ReplacedWith == parameter.Name && configured.Contains(former.Name)))
                continue;
            Report(
                entry.LocationOf("parameters"), $"{entry.Path}.parameters.{Printable.Escape(parameter.Name)}",
                $"is missing. {entry.Agent} requires this parameter. {ListingAdvice}");
        }

        if (metadata.HasAction("promote") && entry.Has("copies"))
            errors.AddWarning(
                entry.LocationOf("copies"), $"{entry.Path}.copies",
                $"runs copies of {entry.Agent}, which has roles. No copy is promoted, so each runs as if it were the only one.");
    }

    private AgentParameter? CheckName(YamlScalar name, string path)
    {
        var parameter = metadata.Parameters.FirstOrDefault(each => each.Name == name.Text);
        if (parameter is null && !LibraryParameters.Contains(name.Text))
            Report(
                name, path,
                $"is not a parameter of {entry.Agent}. "
                + (SpellingSuggester.FindClosest(name.Text, metadata.Parameters.Select(static each => each.Name)) is { } nearest
                    ? $"Did you mean {Printable.Escape(nearest)}?"
                    : ListingAdvice));
        else if (parameter is { IsDeprecated: true })
            errors.AddWarning(
                name, path,
                $"is deprecated in {entry.Agent}. "
                + (parameter.ReplacedWith.Length > 0 ? $"Use {Printable.Escape(parameter.ReplacedWith)} instead." : ListingAdvice));
        return parameter;
    }

    private void CheckValue(AgentParameter parameter, YamlScalar value, string path)
    {
        // Some agents declare a type that their own default does not have.
        if (DescribeMismatch(parameter, value.Text) is not { } expected || DescribeMismatch(parameter, parameter.Default) is not null)
            return;
        var shown = OcfParameters.IsSecret(parameter.Name) ? "" : $"is {Printable.Quote(value.Text)}, but ";
        Report(value, path, $"{shown}must be {expected}. If the agent's metadata is wrong, set validate: false.");
    }

    /// <summary>Returns what the value should be, or null if it has the parameter's type. An empty value means "not set".</summary>
    private static string? DescribeMismatch(AgentParameter parameter, string value) => parameter.Type switch
    {
        _ when value.Length == 0 => null,
        "integer" when !long.TryParse(value, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out _) => "a whole number",
        "boolean" when !Booleans.Contains(value) => "true or false",
        "select" when parameter.Options.Count > 0 && !parameter.Options.Contains(value) =>
            Printable.Escape(YamlMapBinder.JoinWithOr(parameter.Options), 200),
        _ => null,
    };

    private void Report(YamlNode at, string path, string text)
    {
        if (entry.IsValidated) errors.Add(at, path, text);
        else errors.AddWarning(at, path, text);
    }
}
