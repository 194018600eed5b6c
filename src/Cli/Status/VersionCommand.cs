using System.CommandLine;
using System.Reflection;
using System.Text.Json;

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
            host.Out.WriteLine(
                parse.GetValue(json) ? JsonText.FormatObject(WriteVersionJson) : $"mbr {CurrentVersion} (.NET {Environment.Version})");
            return ExitCode.Ok;
        });
        return command;
    }

    private static void WriteVersionJson(Utf8JsonWriter writer)
    {
        writer.WriteString("name", "mbr");
        writer.WriteString("version", CurrentVersion);
        writer.WriteString("runtime", $".NET {Environment.Version}");
        writer.WriteString("contract", "membership.v1");
    }
}
