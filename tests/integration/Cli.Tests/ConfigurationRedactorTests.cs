using Membership.Changes;
using Membership.Configuration;

namespace Membership.Cli.Tests;

/// <summary>The changed lines that an operator sees before an apply.</summary>
public sealed class ConfigurationRedactorTests
{
    [Theory]
    [InlineData("fence: { ip: 10.0.0.1, community: XYZ }")]
    [InlineData("environment:\n  PGPASSWORD:\n    'a, b\n    XYZ'")]
    [InlineData("parameters:\n  db_pass: |\n    one\n    XYZ\nnext: 1")]
    [InlineData("command:\n- /bin/x\n- --token\n- XYZ")]
    [InlineData("probes: ['/bin/x --password XYZ']")]
    [InlineData("command: [curl, -H, 'Authorization: Bearer XYZ']")]
    [InlineData("options: user=a,pass=XYZ")]
    [InlineData("url: postgres://a:XYZ@db/")]
    [InlineData("health: { http: 'http://a/?k=XYZ' }")]
    [InlineData("a: 1 # old password: XYZ")]
    [InlineData("{ \"API_KEY\": \"XYZ\" }")]
    [InlineData("not YAML: [XYZ")]
    [InlineData("url: postgres://a@server:XYZ@db/")]
    [InlineData("url: amqp://a:XYZ/b@db")]
    [InlineData("dsn: a:XYZ@tcp(db)/x")]
    [InlineData("health: { http: '/ready?key=XYZ' }")]
    [InlineData("environment: { SECRET_KEY_BASE: XYZ, PASSWORD2: XYZ, REDISCLI_AUTH: XYZ }")]
    [InlineData("PGPASSWORD: #XYZ\nnext: 1")]
    [InlineData("a: 1\n#  - --password\n#  - XYZ\nb: 1")]
    [InlineData("a: 1\n---\nPGPASSWORD: XYZ")]
    public void Changed_secret_is_listed_but_hidden(string file)
    {
        var lines = RedactedDiff.Compare(file, file.Replace("XYZ", "XYZ2", StringComparison.Ordinal));

        Assert.Equal([false, true], lines.Select(static line => line.IsAdded));
        Assert.All(lines, static line => Assert.Matches(@"^(?!.*XYZ).*\(hidden\)", line.Text));
    }

    [Theory]
    [InlineData("timing: { token: 2s } # the token timeout")]
    [InlineData("fence: { secret_file: a.secret, secret_files: { community: b.secret } }")]
    [InlineData("key_file: web.key")]
    [InlineData("command: [/bin/x, --no-password, --host, db, 'docker://registry:5000/a@sha256:1']")]
    [InlineData("environment: { BYPASS: 'true' }")]
    [InlineData("ring: { post_token: 64KiB }")]
    public void Settings_that_only_resemble_secrets_are_shown(string line) =>
        Assert.Equal(line, Assert.Single(RedactedDiff.Compare("a: 1\n", $"a: 1\n{line}\n")).Text);

    [Fact]
    public void Malformed_file_hides_the_continuation_lines_of_a_secret() => Assert.Equal(
        ["  (hidden)", "    (hidden)", "  next: [1"], SecretRedactor.RedactLines(["  API_TOKEN: >-", "    XYZ", "  next: [1"]));

    [Fact]
    public void Unchanged_lines_between_changes_are_omitted() => Assert.Equal(
        ["   1 - a: 1", "   1 + a: 2", "   4 + d: 1"],
        RedactedDiff.Compare("a: 1\nb: 1\nc: 1\n", "a: 2\nb: 1\nc: 1\nd: 1\n").Select(static line => line.ToString()));

    [Fact]
    public void Secret_that_a_message_shortens_is_hidden() => Assert.Equal(
        "is (hidden)...", SecretRedactor.RedactMessage($"is {new string('x', 80)}...", $"password: {new string('x', 99)}"));
}
