using Membership.Settings.Agents;

namespace Membership.Configuration;

/// <summary>Checks the parameters of one <c>ocf</c> resource against its agent's metadata.</summary>
internal sealed class OcfParameterReview(ConfigurationErrorList errors, OcfResourceEntry entry, AgentMetadata metadata)
{
    /// <summary>The parameters that the agents' shell library reads, and that no agent lists.</summary>
    private static readonly string[] LibraryParameters = ["trace_ra", "trace_file", "trace_dir"];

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
        foreach (var parameter in OcfParameters.FindMissing(metadata, configured))
        {
            Report(
                entry.LocationOf("parameters"), $"{entry.Path}.parameters.{Printable.Escape(parameter.Name)}",
                $"is missing. {entry.Agent} requires this parameter. {ListingAdvice}");
        }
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
                WarningKind.AgentParameter, name, path,
                $"is deprecated in {entry.Agent}. "
                + (parameter.ReplacedWith.Length > 0 ? $"Use {Printable.Escape(parameter.ReplacedWith)} instead." : ListingAdvice));
        return parameter;
    }

    private void CheckValue(AgentParameter parameter, YamlScalar value, string path)
    {
        if (OcfParameters.HasDeclaredType(parameter, value.Text)) return;
        var expected = parameter.Type switch
        {
            "integer" => "a whole number",
            "boolean" => "true or false",
            _ => Printable.Escape(YamlMapBinder.JoinWithOr(parameter.Options), 200),
        };
        var shown = OcfParameters.IsSecret(parameter.Name, value.Text) ? "" : $"is {Printable.Quote(value.Text)}, but ";
        Report(value, path, $"{shown}must be {expected}. If the agent's metadata is wrong, set validate: false.");
    }

    private void Report(YamlNode at, string path, string text)
    {
        if (entry.IsValidated) errors.Add(at, path, text);
        else errors.AddWarning(WarningKind.AgentParameter, at, path, text);
    }
}
