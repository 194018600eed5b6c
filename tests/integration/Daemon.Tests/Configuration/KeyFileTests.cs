using System.Security.Cryptography;
using System.Text;
using Membership.Configuration;
using Membership.Grpc.Unix;

namespace Membership.Daemon.Tests.Configuration;

public sealed class KeyFileTests
{
    private static readonly string[] Secrets = [.. Enumerable.Range(1, 3).Select(i => Convert.ToBase64String(SHA256.HashData([(byte)i])))];

    [Fact]
    public void Key_file_may_contain_comments_blank_lines_and_extra_whitespace()
    {
        var errors = new ConfigurationErrorList("web.key");

        var keys = KeyFile.Parse(
            "web.key", Encoding.UTF8.GetBytes($"# keys of web\n\n 7  active\t{Secrets[0]}  # the new one\r\n1 accepted {Secrets[1]}\n"),
            errors);

        Assert.True(errors.HasNoErrors);
        Assert.Equal([(7, true), (1, false)], keys.Select(k => ((int)k.Id, k.Active)));
        Assert.Equal(SHA256.HashData([1]), keys[0].Secret);
    }

    [Theory]
    [InlineData("", "0 active keys, but must have exactly one")]
    [InlineData("1 accepted @1", "0 active keys, but must have exactly one")]
    [InlineData("1 active @1\n2 active @2", "2 active keys (1, 2), but must have exactly one.")]
    [InlineData("0 active @1", "not a key id from 1 to 255")]
    [InlineData("256 active @1", "not a key id from 1 to 255")]
    [InlineData("1 activ @1", "is invalid. Use active or accepted")]
    [InlineData("1 active", "has 2 fields")]
    [InlineData("1 active @1 x", "has 4 fields")]
    [InlineData("1 active AAAA", "not 32 bytes in base64")]
    [InlineData("1 active @1\n1 accepted @2", "key id 1 is used twice")]
    [InlineData("1 active @1\n2 accepted @1", "has the same secret as another key")]
    [InlineData("1 active AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=", "is not random")]
    [InlineData("1 active AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=", "is not random")]
    [InlineData("1 active cGFzc3dvcmRwYXNzd29yZHBhc3N3b3JkcGFzc3dvcmQ=", "is not random")]
    public void Invalid_key_file_is_rejected_without_revealing_its_secrets(string text, string expected)
    {
        var errors = new ConfigurationErrorList("web.key");
        for (var i = 0; i < Secrets.Length; i++) text = text.Replace($"@{i + 1}", Secrets[i], StringComparison.Ordinal);

        var keys = KeyFile.Parse("web.key", Encoding.UTF8.GetBytes(text), errors);

        Assert.Empty(keys);
        var message = Assert.Single(errors.Errors).ToString();
        Assert.Contains(expected, message, StringComparison.Ordinal);
        Assert.All(Secrets, secret => Assert.DoesNotContain(secret[..12], message, StringComparison.Ordinal));
    }

    [Fact]
    public void Byte_order_mark_is_ignored()
    {
        var errors = new ConfigurationErrorList("web.key");

        Assert.Single(
            KeyFile.Parse("web.key", [.. Encoding.UTF8.Preamble, .. Encoding.UTF8.GetBytes($"# keys\n1 active {Secrets[0]}\n")], errors));
        Assert.Empty(errors.Errors);
    }

    [Fact]
    public void Key_file_may_contain_at_most_eight_keys()
    {
        static string Lines(int count) =>
            string.Concat(
                Enumerable.Range(1, count).Select(
                    static id => $"{id} {(id == 1 ? "active" : "accepted")} {Convert.ToBase64String(SHA256.HashData([(byte)id]))}\n"));
        var (validErrors, tooManyErrors) = (new ConfigurationErrorList("web.key"), new ConfigurationErrorList("web.key"));

        Assert.Equal(8, KeyFile.Parse("web.key", Encoding.UTF8.GetBytes(Lines(8)), validErrors).Count);
        Assert.Empty(KeyFile.Parse("web.key", Encoding.UTF8.GetBytes(Lines(9)), tooManyErrors));

        Assert.Equal(
            "web.key: the key file has 9 keys, above the maximum of 8. Delete the oldest keys that are marked accepted.",
            Assert.Single(tooManyErrors.Errors).ToString());
    }

    [Fact]
    public void Errors_beyond_the_first_hundred_are_reported_as_a_count()
    {
        var errors = new ConfigurationErrorList("web.key");

        KeyFile.Parse("web.key", Encoding.UTF8.GetBytes(string.Concat(Enumerable.Repeat("x\n", 150))), errors);

        Assert.Equal(101, errors.Errors.Count);
        Assert.StartsWith("50 more errors are not listed", errors.Errors[^1].Text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("600", null)]
    [InlineData("400", null)]
    [InlineData("440", null)]
    [InlineData("444", "mode 0444")]
    [InlineData("640", "mode 0640, which gives other users access to it. Run: chmod 0600 ")]
    [InlineData("604", "mode 0604")]
    [InlineData("660", "mode 0660")]
    public void Key_file_that_others_can_read_is_rejected_with_a_chmod_command(string mode, string? expected)
    {
        var path = Path.Combine(Directory.CreateTempSubdirectory("keys").FullName, "web.key");
        File.WriteAllText(path, $"1 active {Secrets[0]}\n");
        File.SetUnixFileMode(path, (UnixFileMode)Convert.ToInt32(mode, 8));
        var errors = new ConfigurationErrorList(path);

        var keys = KeyFile.Read(path, errors);

        if (expected is null) Assert.Single(keys);
        else Assert.Contains(expected, Assert.Single(errors.Errors).Text, StringComparison.Ordinal);
        Directory.Delete(Path.GetDirectoryName(path)!, true);
    }

    [Fact]
    public void Missing_key_file_error_shows_the_command_to_create_one()
    {
        var errors = new ConfigurationErrorList("/nowhere/web.key");

        KeyFile.Read("/nowhere/web.key", errors);

        Assert.Contains("umask 077", Assert.Single(errors.Errors).Text, StringComparison.Ordinal);
    }

    [Fact]
    public void GetOwnerId_returns_the_user_id_of_the_files_owner()
    {
        var path = Path.GetTempFileName();
        Assert.Equal(UnixPeer.OwnUserId, SecretFilePermissions.GetOwnerId(path));
        File.Delete(path);
    }
}
