using System.Text;
using Membership.Configuration;
using Membership.Daemon.Configuration.Install;
using Membership.Settings;

namespace Membership.Daemon.Tests.Distribution;

public sealed class SecretRetentionTests
{
    [Fact]
    public void Secret_stays_while_a_kept_version_or_a_resource_mentions_it_and_only_a_distributed_one_is_tracked()
    {
        var (newest, earlier, original) = (Version("--config=path.secret", "now.secret"), Version("", "old.secret"), Version("", "own"));
        string[] known = ["now.secret", "path.secret", "check.secret", "dropped.secret"];
        var previous = new InstalledSecrets(
            new(1, "", ""), "", known.ToDictionary(static name => name, static _ => new InstalledSecret("d", [1])));

        var files = SecretRetention.Plan(newest.Secrets, [(newest, true), (earlier, true), (original, false)], previous, ["check.secret"]);

        Assert.Equal(
            [("check.secret", null), ("now.secret", "word"), ("old.secret", null), ("path.secret", null)],
            files.OrderBy(static each => each.Key, StringComparer.Ordinal)
                .Select(static each => (each.Key, each.Value.Content is { } content ? Encoding.UTF8.GetString(content) : null)));
    }

    private static BundleContent Version(string text, string secret) =>
        new(Encoding.UTF8.GetBytes($"{text} {secret}"), new Dictionary<string, byte[]> { [secret] = [.. "word"u8] });
}
