using System.CommandLine;
using System.Reflection;

namespace Membership.Cli.Status;

/// <summary><c>mbr version</c>: prints the version of mbr and of the .NET runtime.</summary>
internal static class VersionCommand
{
    /// <summary>The version of mbr, without build metadata.</summary>
    public static string CurrentVersion { get; } =
        typeof(VersionCommand).Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()?.InformationalVersion.Split('+')[0]
            ?? "0.0.0";

    /// <summary>Builds <c>mbr version</c>.</summary>
    public static Command Create(CliHost host)
    {
        var json = new Option<bool>("--json") { Description = "Write JSON instead of text." };
        var command = new Command("version", "Show the version of mbr.") { json };
        command.SetAction(parse =>
        {
            var runtime = $".NET {Environment.Version}";
            host.Out.WriteLine(parse.GetValue(json)
                ? JsonText.Format(new VersionJson(CurrentVersion, runtime, Contract: "membership.v1"))
                : $"mbr {CurrentVersion} ({runtime})");
            return ExitCode.Ok;
        });
        return command;
    }
}
