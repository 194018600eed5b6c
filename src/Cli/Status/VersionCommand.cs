using System.CommandLine;
using System.Reflection;
using System.Text.Json;

namespace Membership.Cli.Status;

/// <summary><c>mbr version</c>: prints the version of mbr and of the .NET runtime.</summary>
internal static class VersionCommand
{
    /// <summary>The version of mbr, without build metadata.</summary>
    public static string Current { get; } =
        typeof(VersionCommand).Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()?.InformationalVersion.Split('+')[0] ?? "0.0.0";

    /// <summary>Builds <c>mbr version</c>.</summary>
    public static Command Create(CliHost host)
    {
        var json = new Option<bool>("--json") { Description = "Write JSON instead of text." };
        var command = new Command("version", "Show the version of mbr.") { json };
        command.SetAction(parse =>
        {
            host.Out.WriteLine(parse.GetValue(json) ? JsonText.FormatObject(Write) : $"mbr {Current} (.NET {Environment.Version})");
            return ExitCode.Ok;
        });
        return command;
    }

    private static void Write(Utf8JsonWriter writer)
    {
        writer.WriteString("name", "mbr");
        writer.WriteString("version", Current);
        writer.WriteString("runtime", $".NET {Environment.Version}");
        writer.WriteString("contract", "membership.v1");
    }
}
