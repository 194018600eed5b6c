using System.Globalization;
using System.Text.RegularExpressions;

namespace Membership.Import.Pacemaker.Resources;

/// <summary>Translates the promotable clones of DRBD and PostgreSQL to the built-in types, which lose no acknowledged write.</summary>
internal static partial class ReplicationTranslator
{
    /// <summary>A role of its own, because the cluster sets its password.</summary>
    private const string ReplicationUser = "membership_replicator";

    /// <summary>Returns false if the draft has another agent.</summary>
    public static bool TryTranslate(ResourceDraft draft, bool keepsAgents)
    {
        var (agent, mode) = (draft.Definition.Agent.Type, draft.Definition.Parameters.GetValueOrDefault("rep_mode"));
        if (agent == "drbd")
            TranslateDrbd(draft);
        else if (!keepsAgents && (agent == "pgsqlms" || (agent == "pgsql" && mode is "sync" or "async")))
            TranslatePostgres(draft, isPaf: agent == "pgsqlms");
        else
            return false;
        return true;
    }

    private static void TranslateDrbd(ResourceDraft draft)
    {
        var resource = draft.Definition.Parameters.GetValueOrDefault("drbd_resource", "");
        if (!ImportedDrbd.IsResourceName(resource))
            draft.Fail("its parameter drbd_resource does not name one DRBD resource");
        if (draft.Definition.Parameters.GetValueOrDefault("drbdconf") is not (null or "" or "/etc/drbd.conf"))
            draft.Fail("it has its own drbdconf, and type: drbd reads /etc/drbd.conf");
        (draft.Type, draft.IsStorage, draft.Data) = ("drbd", true, resource);
        draft.Settings.Add(("resource", ImportedConfiguration.Quote(resource)));
        if (draft.Definition.Parameters.Keys.Except(["drbd_resource", "drbdconf"]).ToList() is [_, ..] others)
            draft.Report(ImportNoteSeverity.Difference, $"parameters that are not imported: {string.Join(", ", others)}");
        draft.ReportPlacement(PlacementCauses.Copies, ImportedDrbd.NextSteps, ImportNoteSeverity.Decision);
    }

    private static void TranslatePostgres(ResourceDraft draft, bool isPaf)
    {
        var parameters = draft.Definition.Parameters.Where(static each => each.Value.Length > 0).ToDictionary();
        string? Take(string name) => parameters.Remove(name, out var value) ? value : null;

        // With datadir, PAF's pgdata is the directory of the configuration.
        var (home, separateData) = (Take("pgdata") ?? "/var/lib/pgsql/data", Take("datadir"));
        var optionsName = isPaf ? "start_opts" : "start_opt";
        var startOptions = Take(optionsName) ?? "";
        if (ConfigOption().Replace(startOptions, "").Split(' ').Any(static word => word.Trim('"', '\'') is not ("" or "-c" or "--")))
            draft.Report(ImportNoteSeverity.Decision,
                $"of {optionsName}, only config_file is imported. Move a port to the key port, and other settings to parameters");
        var config = ConfigOption().Match(startOptions) is { Success: true } option
            ? option.Groups[1].Value
            : Take("config") ?? (separateData is null ? null : $"{home}/postgresql.conf");
        (draft.Type, draft.Data) = ("postgresql", (separateData ?? home).TrimEnd('/'));
        AddPath(draft, "data", draft.Data);
        AddPath(draft, "config", config);
        AddPath(draft, "bin", (isPaf ? Take("bindir") : Path.GetDirectoryName(Take("pgctl"))) is var bin and not "/usr/bin" ? bin : null);
        if (Take(isPaf ? "system_user" : "pgdba") is { } user and not "postgres")
        {
            if (!AccountName().IsMatch(user) || user == ReplicationUser)
                draft.Fail("its database account does not have a valid name");
            draft.Settings.Add(("user", ImportedConfiguration.Quote(user)));
        }
        if (Take("pgport") is { } text)
        {
            if (!ushort.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var port) || port == 0)
                draft.Fail("its parameter pgport is not a port number");
            draft.Settings.Add(("port", $"{port}"));
        }

        var secret = $"{draft.Name}.secret";
        draft.Settings.Add((
            "replication",
            ImportedConfiguration.FormatMap([("user", ReplicationUser), ("secret_file", ImportedConfiguration.Quote(secret))])));
        draft.ReportPlacement(PlacementCauses.Copies,
            $"becomes type: postgresql, so commits wait for the standbys. Put a new password into {secret} beside the configuration on "
            + $"each node. Then run mbr resource promote {draft.Name} NODE once, for the node of the primary: docs/recipes/postgresql.md",
            ImportNoteSeverity.Decision);
        if (parameters.Count > 0)
            draft.Report(ImportNoteSeverity.Difference, $"parameters that are not imported: {string.Join(", ", parameters.Keys)}");
    }

    private static void AddPath(ResourceDraft draft, string key, string? path)
    {
        if (path is null)
            return;
        if (path.TrimEnd('/') is not ['/', _, ..] || path.Any(char.IsControl))
            draft.Fail($"its {key} path is not absolute");
        draft.Settings.Add((key, ImportedConfiguration.Quote(path)));
    }

    [GeneratedRegex("""config_file=['"]?([^\s'"]+)""")]
    private static partial Regex ConfigOption();

    [GeneratedRegex(@"^[a-z_][a-z0-9_-]{0,31}\z")]
    private static partial Regex AccountName();
}
