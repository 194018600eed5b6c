using System.Net;
using System.Net.WebSockets;
using System.Text;
using Membership.Manual;
using Membership.Namespaces;
using Xunit;

namespace Membership.Packages.Tests;

/// <summary>Builds the program of the ASP.NET recipe in a new project from the packages, and runs it on the development daemon.</summary>
[Trait("Depth", "system")]
public sealed class AspNetRecipeTests(NuGetPackageFixture packages) : IClassFixture<NuGetPackageFixture>
{
    private const char Separator = '\u001e';

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60);

    [Fact]
    public async Task Native_and_ordinary_builds_share_a_session_a_cache_and_a_chat()
    {
        string project = CreateProject();
        packages.RunDotnet(project, "publish", "-o", "../ordinary");
        string log = packages.RunDotnet(project, "publish", "-o", "../native", "-p:PublishAot=true");
        // Microsoft's cache warns about its own JSON serializer.
        Assert.DoesNotMatch(@"(?m)^(?!.*Microsoft\.Extensions\.Caching\.Hybrid).*warning", log);
        Assert.False(File.Exists($"{packages.Path}/native/Recipe.dll"));
        using var daemon = DaemonProcess.Start(null, "--dev", "--state-dir", $"{packages.Path}/state");
        int port = FreePorts.AllocatePair();
        using var ordinary = StartInstance("ordinary", port);
        using var native = StartInstance("native", port + 1);
        using var browser = new HttpClient(new HttpClientHandler { UseProxy = false });
        string[] hosts = [$"127.0.0.1:{port}", $"127.0.0.1:{port + 1}"];
        foreach (string host in hosts)
            await Eventually.HoldsAsync($"{host} is ready", () => IsReadyAsync(browser, host), () => ordinary.Log + native.Log);

        foreach (var (writer, reader) in hosts.Zip(hosts.Reverse()))
        {
            (await browser.PutAsync($"http://{writer}/cart?item={writer}", null)).EnsureSuccessStatusCode();
            Assert.Equal(writer, await browser.GetStringAsync($"http://{reader}/cart"));

            string offer = await browser.GetStringAsync($"http://{reader}/offer");
            Assert.Equal(offer, await browser.GetStringAsync($"http://{writer}/offer"));
            (await browser.DeleteAsync($"http://{writer}/offer")).EnsureSuccessStatusCode();
            await Eventually.HoldsAsync("the offer is new", async () => await browser.GetStringAsync($"http://{reader}/offer") != offer);

            using var speaker = await ConnectAsync(writer);
            using var listener = await ConnectAsync(reader);
            await CallSayAsync(listener, "listening");
            await CallSayAsync(speaker, writer);
            await ReadUntilAsync(listener, $"\"arguments\":[\"{writer}\"]");
        }
    }

    private static async Task<bool> IsReadyAsync(HttpClient browser, string host)
    {
        try
        {
            using var response = await browser.GetAsync($"http://{host}/ready");
            return response.StatusCode == HttpStatusCode.OK && await response.Content.ReadAsStringAsync() == "Healthy";
        }
        catch (HttpRequestException notListening) when (notListening.HttpRequestError == HttpRequestError.ConnectionError)
        {
            return false;
        }
    }

    private static async Task<ClientWebSocket> ConnectAsync(string host)
    {
        var socket = new ClientWebSocket { Options = { Proxy = null } };
        await socket.ConnectAsync(new Uri($"ws://{host}/hub"), CancellationToken.None);
        await SendAsync(socket, """{"protocol":"json","version":1}""");
        return socket;
    }

    private static async Task CallSayAsync(WebSocket socket, string text)
    {
        await SendAsync(socket, $$"""{"type":1,"invocationId":"1","target":"Say","arguments":["{{text}}"]}""");
        await ReadUntilAsync(socket, """{"type":3,"invocationId":"1","result":null}""");
    }

    private static Task SendAsync(WebSocket socket, string message) =>
        socket.SendAsync(Encoding.UTF8.GetBytes(message + Separator), WebSocketMessageType.Text, true, CancellationToken.None);

    private static async Task ReadUntilAsync(WebSocket socket, string expected)
    {
        using var timeout = new CancellationTokenSource(WaitTimeout);
        var (text, buffer) = ("", new byte[4096]);
        while (!text.Contains(expected, StringComparison.Ordinal))
        {
            text += Encoding.UTF8.GetString(buffer, 0, (await socket.ReceiveAsync(buffer, timeout.Token)).Count);
            Assert.DoesNotContain("\"error\"", text, StringComparison.Ordinal);
        }
    }

    private string CreateProject()
    {
        // The fixture restores from this host's package cache, into which this puts the native compiler.
        var scratch = Directory.CreateTempSubdirectory("membership-compiler-");
        ExternalCommand.Run("dotnet", "new", "web", "--no-restore", "--no-update-check", "-n", "Recipe", "-o", scratch.FullName);
        var restore = ExternalCommand.Execute("dotnet", TimeSpan.FromMinutes(5), "restore", scratch.FullName, "-p:PublishAot=true");
        scratch.Delete(recursive: true);
        Assert.True(restore.Code == 0, restore.Output);

        string project = $"{packages.Path}/Recipe";
        packages.RunDotnet(packages.Path, "new", "web", "--no-restore", "--no-update-check", "-o", project);
        packages.RunDotnet(project, "package", "add", "Membership.AspNetCore");
        File.WriteAllText($"{project}/Program.cs", ManualPage.ReadUnlabelled("recipes/aspnet.md", "csharp")[0]);
        return project;
    }

    private DaemonProcess StartInstance(string folder, int port) => DaemonProcess.StartProgram(
        "env", null, null, "-C", $"{packages.Path}/{folder}", $"MBR_SOCKET={packages.Path}/state/api.sock", "./Recipe",
        "--urls", $"http://127.0.0.1:{port}");
}
