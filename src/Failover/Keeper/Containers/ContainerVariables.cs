using System.Text.RegularExpressions;
using Membership.Keeper.Fencing;
using Membership.Settings;

namespace Membership.Keeper.Containers;

/// <summary>Passes a container's environment to its runtime, with no value on a command line, which every user can read.</summary>
/// <param name="Options">The options for the runtime.</param>
/// <param name="Inherited">The variables that the runtime takes from its own environment.</param>
/// <param name="FileText">The content of an engine's <c>--env-file</c>, which has the secrets themselves.</param>
internal sealed partial record ContainerVariables(string[] Options, Dictionary<string, string> Inherited, string FileText = "")
{
    /// <summary>The first release of systemd-nspawn that takes a value from its own environment.</summary>
    public const int InheritingNspawnVersion = 250;

    /// <summary>The engines read lines of at most 64 KiB.</summary>
    private const int LineLengthMax = 16_000;

    /// <summary>Returns the operator's further options, without those that set variables.</summary>
    public static IEnumerable<string> ListOtherArguments(ContainerSettings settings) =>
        (settings.Arguments ?? []).Where(argument => !settings.SetsVariable(argument));

    /// <summary>Uses a file, because a variable such as DOCKER_HOST would steer the client. Only what fits no line is inherited.</summary>
    /// <param name="filePath">The path at which the engine finds <see cref="FileText"/>.</param>
    /// <exception cref="ResourceException">A secret file cannot be used.</exception>
    public static ContainerVariables ForEngine(ContainerSettings settings, string filePath)
    {
        var variables = Collect(settings).ToLookup(static each =>
            PlainName().IsMatch(each.Key) && each.Value.Length <= LineLengthMax && !each.Value.AsSpan().ContainsAny('\n', '\r'));
        return new ContainerVariables(
            [
                .. variables[true].Any() ? [$"--env-file={filePath}"] : Array.Empty<string>(),
                .. variables[false].Select(static each => $"--env={each.Key}"),
            ],
            variables[false].ToDictionary(),
            string.Concat(variables[true].Select(static each => $"{each.Key}={SecretFile.Expand(each.Value)}\n")));
    }

    /// <summary>systemd-nspawn has no such file. A variable that would steer it stays an argument, unless it has a secret.</summary>
    /// <param name="canInherit">Whether systemd-nspawn has at least <see cref="InheritingNspawnVersion"/>.</param>
    /// <exception cref="ResourceException">A secret could only be passed as an argument.</exception>
    public static ContainerVariables ForNspawn(ContainerSettings settings, bool canInherit)
    {
        var variables = Collect(settings)
            .ToLookup(each => SecretReferences.IsIn(each.Value) || (canInherit && !ArgumentName().IsMatch(each.Key)));
        if (!canInherit && variables[true].Select(static each => each.Key).FirstOrDefault() is { } name)
            throw new ResourceException(
                $"systemd-nspawn before version {InheritingNspawnVersion} would show the secret in {name} to all users. "
                + "Give the container the secret file as a volume instead");
        return new ContainerVariables(
            [
                .. variables[false].Select(static each => $"--setenv={each.Key}={each.Value}"),
                .. variables[true].Select(static each => $"--setenv={each.Key}"),
            ],
            variables[true].ToDictionary());
    }

    /// <summary>The operator's arguments override <c>environment</c>.</summary>
    private static Dictionary<string, string> Collect(ContainerSettings settings)
    {
        var variables = settings.Environment?.ToDictionary() ?? [];
        foreach (var parts in (settings.Arguments ?? []).Where(settings.SetsVariable).Select(static each => each.Split('=', 3)))
            variables[parts[1]] = parts[2];
        return variables;
    }

    [GeneratedRegex(@"^[A-Za-z_][A-Za-z0-9_.-]*\z")]
    private static partial Regex PlainName();

    [GeneratedRegex(
        @"^((LD|SYSTEMD|LISTEN|MALLOC|OPENSSL)_|(PATH|TMPDIR|TEMP|TMP|NOTIFY_SOCKET|GLIBC_TUNABLES|GCONV_PATH|LOCPATH|MEMBERSHIP_HOLD)\z)")]
    private static partial Regex ArgumentName();
}
