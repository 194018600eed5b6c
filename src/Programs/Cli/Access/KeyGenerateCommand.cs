using System.CommandLine;
using Membership.Text;

namespace Membership.Cli.Access;

/// <summary>
/// <c>mbr key generate</c>: writes a new key file with mode 0600. Older keys can stay accepted, which allows key rotation without downtime.
/// </summary>
internal static class KeyGenerateCommand
{
    /// <summary>Builds <c>mbr key generate</c>.</summary>
    public static Command Create(CliHost host)
    {
        var output = new Option<string>("--out") { Description = "The file to write.", HelpName = "FILE", Required = true };
        var id = new Option<int?>("--id")
        {
            Description = "ID of the new key (default: the highest accepted ID plus one).",
            HelpName = "1..255",
        };
        var accepted = new Option<string[]>("--accepted")
        {
            Description = "Keep accepting the keys in this key file. May be repeated. A managed cluster uses mbr key rotate instead.",
            HelpName = "OLDFILE",
            AllowMultipleArgumentsPerToken = true,
        };
        var json = new Option<bool>("--json") { Description = "Write JSON instead of text." };
        var command =
            new Command("generate", "Write a key file with a new active key. Never overwrites a file.") { output, id, accepted, json };
        command.SetAction(parse =>
        {
            var file = parse.GetRequiredValue(output);
            var oldKeys = ReadAndMergeKeys(parse.GetValue(accepted) ?? []);
            if (oldKeys.Count >= KeyFileEntry.KeysPerClusterMax)
                throw new CliException(
                    ErrorCatalogue.InvalidCommandLine,
                    ("problem",
                        $"the {oldKeys.Count} keys from {accepted.Name} plus the new key exceed the limit of "
                        + $"{KeyFileEntry.KeysPerClusterMax} keys per cluster"),
                    ("help", "mbr key generate --help"));
            var key = KeyFileEntry.Generate(ChooseId(id.Name, parse.GetValue(id), oldKeys));
            NewFile.Write(file, Render(key, oldKeys), NewFile.SecretMode);
            host.Out.WriteLine(parse.GetValue(json)
                ? JsonText.Format(new KeyFileJson(Path.GetFullPath(file), key.Id, oldKeys.Select(static each => each.Id)))
                : Escape.ForTerminal($"wrote {file} (mode 0600): key {key.Id} active{FormatAcceptedIds(oldKeys)}. Copy it to every node."));
            return ExitCode.Ok;
        });
        return command;
    }

    /// <summary>Formats the contents of a key file: a header comment, the active key, then the accepted keys.</summary>
    public static string Render(KeyFileEntry active, IReadOnlyList<KeyFileEntry> accepted) =>
        "# Keys of a membership cluster: id active|accepted base64. The same on every node; readable by the daemon alone.\n" +
        string.Concat(accepted.Select(static key => key.Render(isActive: false) + "\n").Prepend(active.Render(isActive: true) + "\n"));

    private static int ChooseId(string option, int? requestedId, List<KeyFileEntry> oldKeys)
    {
        var id = OptionValues.RequireInRange(
            option, requestedId ?? (oldKeys.Count == 0 ? 1 : oldKeys.Max(static key => key.Id) + 1), 1, KeyFileEntry.IdMax);
        return oldKeys.Exists(key => key.Id == id)
            ? throw new CliException(ErrorCatalogue.KeyIdTaken, ("id", id))
            : id;
    }

    private static List<KeyFileEntry> ReadAndMergeKeys(string[] files)
    {
        var keys = new List<KeyFileEntry>();
        foreach (var file in files)
        {
            foreach (var key in KeyFileEntry.Read(file))
            {
                if (keys.Find(known => known.Id == key.Id) is not { } known)
                    keys.Add(key);
                else if (!known.Secret.AsSpan().SequenceEqual(key.Secret))
                    throw new CliException(ErrorCatalogue.KeyIdTaken, ("id", key.Id));
            }
        }
        return keys;
    }

    private static string FormatAcceptedIds(List<KeyFileEntry> oldKeys) =>
        oldKeys.Count == 0 ? "" : $", accepted {string.Join(", ", oldKeys.Select(static key => key.Id))}";
}
