using Membership.Linux;
using Membership.ResourceTypes;
using Membership.Settings.Drbd;
using static Membership.Configuration.YamlLookup;

namespace Membership.Configuration;

/// <summary>Checks the resources with replicated data against this host: DRBD's settings, and the replication password's file.</summary>
/// <remarks>Only <c>--check-config</c> does this. The keeper repeats the checks at each start.</remarks>
internal static class ReplicationReview
{
    private static readonly TimeSpan DumpTimeout = TimeSpan.FromSeconds(30);

    /// <summary>Returns the result with the findings added.</summary>
    /// <param name="file">The path of the file as the operator gave it.</param>
    public static async Task<ConfigurationResult> ReviewAsync(ConfigurationResult result, string file)
    {
        if (result.Configuration is not { } configuration) return result;
        var roles = configuration.Resources.Where(static spec => spec is { IsPrimaryRole: true, Capabilities.KeepsInSyncSet: true })
            .ToList();
        if (roles.Count == 0) return result;
        var errors = new ConfigurationErrorList(file);
        var items = (Find(YamlReader.Read(configuration.FileContent, errors), "resources") as YamlList)?.Items ?? [];
        var dump = new Lazy<Task<(string Output, string Problem)>>(DumpAsync);
        foreach (var (index, item) in items.Index())
        {
            if (roles.Find(role => role.Name == (Find(item, "name") as YamlScalar)?.Text) is not { } spec) continue;
            if (spec.FindSettings<DrbdSettings>() is { Resource: var name })
                CheckDrbd(errors, name, await dump.Value, Find(item, "resource") ?? item, $"resources[{index}].resource");
            else if (Find(Find(item, "replication"), "secret_file") is YamlScalar secret)
                SecretFileReview.Check(
                    errors, configuration.ResolvePath(secret.Text), secret, $"resources[{index}].replication.secret_file");
        }

        return new ConfigurationResult(
            errors.HasNoErrors ? configuration : null, [.. result.Errors, .. errors.Errors], [.. result.Warnings, .. errors.Warnings]);
    }

    private static void CheckDrbd(
        ConfigurationErrorList errors, string name, (string Output, string Problem) dump, YamlNode at, string path)
    {
        var (output, problem) = dump;

        // Only a warning, because the same file is checked on hosts that have no copy.
        if (DrbdResourceFile.Parse(output, name) is not { } resource)
            errors.AddWarning(
                WarningKind.NotChecked, at, path, $"is {name}, whose DRBD settings could not be checked on this host: {problem}.");
        else if (resource.ListRequiredChanges(keeperDirectory: null) is { Count: > 0 } changes)
            errors.Add(
                at, path,
                $"is {name}, which could lose acknowledged writes with its DRBD settings. Change them on both nodes: {string.Join(" ", changes)}");
    }

    /// <summary>Returns the output of <c>drbdadm dump-xml</c>, and the reason to report if it is not usable.</summary>
    public static async Task<(string Output, string Problem)> DumpAsync()
    {
        var program = $"{Environment.GetEnvironmentVariable("PATH")}:/usr/sbin:/sbin".Split(':').Where(Path.IsPathRooted)
            .Select(static directory => Path.Join(directory, "drbdadm"))
            .FirstOrDefault(File.Exists);
        if (program is null) return ("", "drbdadm is not installed (package drbd-utils)");
        var run = await new CapturedProgram([program, "dump-xml", "all"], DumpTimeout).RunAsync(CancellationToken.None);
        var reason = run.LastError.Length > 0 ? run.LastError : "no such resource";
        return (run.Output, run.End switch
        {
            ProgramEnd.Exited => $"drbdadm reports {Printable.Escape(reason.TrimEnd('.'), 200)}",
            ProgramEnd.CannotStart => $"drbdadm cannot be started: {run.Errors}",
            _ => "drbdadm does not answer",
        });
    }
}
