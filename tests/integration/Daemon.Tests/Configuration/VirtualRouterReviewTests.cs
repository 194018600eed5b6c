using Membership.Configuration;

namespace Membership.Daemon.Tests.Configuration;

/// <summary>Tests what <c>config check</c> says about the password files of routers.</summary>
public sealed class VirtualRouterReviewTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("membership-routers-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Theory]
    [InlineData(19, false)]
    [InlineData(20, true)]
    public void CARP_password_that_BSD_would_cut_gets_a_warning(int length, bool isWarned)
    {
        var (file, secret) = (Path.Combine(_folder, "m.yaml"), Path.Combine(_folder, "carp.secret"));
        File.WriteAllText(secret, $"{new string('x', length)}\n");
        File.SetUnixFileMode(secret, UnixFileMode.UserRead);
        File.WriteAllText(file, """
            cluster: web
            key_file: web.key
            nodes:
              - { name: n1, id: 1, links: ["127.0.0.1:5405"] }
            resources:
              - { name: gw, type: ip, address: 10.0.0.100, carp: { id: 7, secret_file: carp.secret } }
            """);

        var result = VirtualRouterReview.Review(ConfigurationReader.ReadFile(file, null), file);

        Assert.Empty(result.Errors);
        Assert.Equal(isWarned, result.Warnings.Any(static warning => warning.ToString().Contains("BSD", StringComparison.Ordinal)));
    }
}
