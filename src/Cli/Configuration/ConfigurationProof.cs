namespace Membership.Cli.Configuration;

/// <summary>Validates an edited configuration with the daemon's own check before the file is written.</summary>
internal static class ConfigurationProof
{
    /// <summary>Throws if the edited text has errors. If the original file was already invalid, reports the original's errors instead.</summary>
    public static async Task RequireAsync(CliHost host, string file, EditedFile before, string after, CancellationToken cancellationToken)
    {
        if (await MistakesAsync(host, before.BytesOf(after), cancellationToken) is not { Count: > 0 } mistakes)
            return;
        if (await MistakesAsync(host, before.BytesOf(before.Text), cancellationToken) is { Count: > 0 } earlier)
            throw new CliException(ErrorCatalogue.CannotChange, ("file", file), ("problem", $"it already has errors: {Sentences(earlier)}"));
        throw new CliException(ErrorCatalogue.ChangeRefused, ("file", file), ("problem", Sentences(mistakes)));
    }

    // Checks a copy in a temporary directory. Errors in referenced files, such as the key file, are ignored, because editing the node list neither causes nor fixes them.
    private static async Task<List<ConfigurationRemark>> MistakesAsync(CliHost host, byte[] bytes, CancellationToken cancellationToken)
    {
        var folder = Directory.CreateTempSubdirectory("mbr-");
        try
        {
            var candidate = Path.Combine(folder.FullName, "membership.yaml");
            await File.WriteAllBytesAsync(candidate, bytes, cancellationToken);
            var checkedFile = await CheckedConfiguration.ReadAsync(host, candidate, null, cancellationToken);
            return [.. checkedFile.Mistakes.Where(mistake => mistake.File == candidate)];
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }

    private static string Sentences(List<ConfigurationRemark> mistakes) => string.Join(" ", mistakes.Select(static mistake => $"{mistake.Path} {mistake.Text}")).TrimEnd('.');
}
