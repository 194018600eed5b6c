using System.CommandLine;
using System.Globalization;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Membership.Daemon.Text;
using Membership.Grpc.Tls;

namespace Membership.Cli.Access;

/// <summary><c>mbr ca</c>: manages a private certificate authority (CA) in a directory and issues node and client certificates. Never overwrites a file.</summary>
internal static class CaCommands
{
    private const string AuthorityFile = "ca.pem";
    private const string AuthorityKeyFile = "ca.key";
    private const int DaysMax = 36500;

    private const UnixFileMode FolderMode = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    /// <summary>Builds <c>mbr ca init</c>.</summary>
    public static Command Init(CliHost host)
    {
        var folder = Folder();
        var name = new Option<string>("--name") { Description = "Name of the certificate authority.", HelpName = "NAME", DefaultValueFactory = static _ => "membership" };
        var days = Days(3650);
        var json = Json();
        var command = new Command("init", "Create a certificate authority (CA): the public certificate DIR/ca.pem and the private key DIR/ca.key (mode 0600).") { folder, name, days, json };
        command.SetAction(parse =>
        {
            var place = parse.GetRequiredValue(folder);
            var made = CertificateAuthority.Create(parse.GetRequiredValue(name), host.Time.GetUtcNow(), Lifetime(parse, days));
            if (!Directory.Exists(place)) Within(place, () => Directory.CreateDirectory(place, FolderMode));
            var (certificate, key) = (Path.Combine(place, AuthorityFile), Path.Combine(place, AuthorityKeyFile));
            WritePair(key, made, certificate);
            Tell(host, parse.GetValue(json), certificate, key, made, $"Do not store {key} on the nodes: anyone who has it can impersonate any node or client.");
            return ExitCode.Ok;
        });
        return command;
    }

    /// <summary>Builds <c>mbr ca issue</c>.</summary>
    public static Command Issue(CliHost host)
    {
        var holder = new Argument<string>("NAME") { Description = "Common name of the certificate: the node name, or the client name used in api.roles (cert:NAME)." };
        var folder = Folder();
        var node = new Option<bool>("--node") { Description = "Issue a node certificate, valid for serving and for calling other daemons (default: a client certificate)." };
        var names = new Option<string[]>("--san") { Description = "Subject alternative name: the IP address or DNS name of a node, or the URI or DNS name of a client. May be repeated.", HelpName = "NAME", AllowMultipleArgumentsPerToken = true };
        var output = new Option<string?>("--out") { Description = "Output path, without the .pem and .key extensions.", HelpName = "PATH" };
        var days = Days(365);
        var json = Json();
        var command = new Command("issue", "Issue a node or client certificate. Writes NAME.pem and NAME.key (mode 0600) to the CA directory, or to --out.")
        {
            holder, folder, node, names, output, days, json,
        };
        command.SetAction(parse =>
        {
            var name = parse.GetRequiredValue(holder);
            var alternatives = parse.GetValue(names) ?? [];
            Check(name, parse.GetValue(node), alternatives);
            using var authority = ReadAuthority(parse.GetRequiredValue(folder));
            RequireInForce(host, authority, parse.GetRequiredValue(folder), Lifetime(parse, days));
            var use = parse.GetValue(node) ? CertificateUse.Node : CertificateUse.Client;
            var made = CertificateAuthority.Issue(authority, use, name, alternatives, host.Time.GetUtcNow(), Lifetime(parse, days));
            var at = parse.GetValue(output) ?? Path.Combine(parse.GetRequiredValue(folder), name);
            WritePair($"{at}.key", made, $"{at}.pem");
            Tell(host, parse.GetValue(json), $"{at}.pem", $"{at}.key", made, use == CertificateUse.Node ? "Copy both files to the node, to the paths configured in api.tls." : $"Grant a role with cert:{CertificateNamesOf(made)} in api.roles.");
            return ExitCode.Ok;
        });
        return command;
    }

    /// <summary>Builds <c>mbr ca list</c>.</summary>
    public static Command List(CliHost host)
    {
        var folder = Folder();
        var json = Json();
        var command = new Command("list", "List the certificates in the CA directory with their purpose and expiry date.") { folder, json };
        command.SetAction(parse =>
        {
            var place = parse.GetRequiredValue(folder);
            var files = Within(place, () => Directory.GetFiles(place, "*.pem")).Order(StringComparer.Ordinal);
            List<(string File, X509Certificate2 Certificate)> found = [.. files.Select(static file => (file, Within(file, () => X509CertificateLoader.LoadCertificateFromFile(file))))];
            if (parse.GetValue(json)) WriteJson(host, found);
            else WriteTable(host, found);
            found.ForEach(static each => each.Certificate.Dispose());
            return ExitCode.Ok;
        });
        return command;
    }

    private static Option<string> Folder() => new("--dir") { Description = "The directory of the certificate authority.", HelpName = "DIR", Required = true };

    private static Option<int> Days(int fallback) => new("--days") { Description = $"Validity period in days (default {fallback}).", HelpName = "N", DefaultValueFactory = _ => fallback };

    private static Option<bool> Json() => new("--json") { Description = "Write JSON instead of text." };

    private static TimeSpan Lifetime(ParseResult parse, Option<int> days) => TimeSpan.FromDays(Values.Within(parse, days, 1, DaysMax));

    private static void Check(string name, bool isNode, string[] alternatives)
    {
        if (name.Length is 0 or > 64 || !char.IsAsciiLetterOrDigit(name[0]) || !name.All(static c => char.IsAsciiLetterOrDigit(c) || c is '.' or '-' or '_'))
            throw new CliException(ErrorCatalogue.BadName, ("option", "NAME"), ("value", name));
        foreach (var each in alternatives)
        {
            if (!CertificateAuthority.IsAlternative(each) || (IPAddress.TryParse(each, out _) && !NodeAddress.TryRead(each, out _)))   // .NET would read 010.0.0.1 as octal, giving 8.0.0.1.
                throw new CliException(ErrorCatalogue.CommandLine, ("problem", $"--san {each} is not an IP address, DNS name or URI"), ("help", "mbr ca issue --help"));
        }
        if (isNode && alternatives.Length == 0)
            throw new CliException(ErrorCatalogue.CommandLine, ("problem", "a node certificate needs --san with the address or name that clients connect to; otherwise they reject it"), ("help", "mbr ca issue --help"));
    }

    private static X509Certificate2 ReadAuthority(string folder)
    {
        var (certificate, key) = (Path.Combine(folder, AuthorityFile), Path.Combine(folder, AuthorityKeyFile));
        return Within(folder, () => X509Certificate2.CreateFromPemFile(certificate, key));
    }

    // A slightly slow clock is tolerated, because an issued certificate never starts before the CA certificate does.
    private static void RequireInForce(CliHost host, X509Certificate2 authority, string folder, TimeSpan lifetime)
    {
        var (begin, end, now) = (authority.NotBefore.ToUniversalTime(), authority.NotAfter.ToUniversalTime(), host.Time.GetUtcNow().UtcDateTime);
        if (now + lifetime <= begin || now >= end)
            throw new CliException(ErrorCatalogue.AuthorityNotInForce, ("dir", folder), ("begin", Date(begin)), ("end", Date(end)), ("now", Date(now)));
    }

    private static T Within<T>(string file, Func<T> act)
    {
        try
        {
            return act();
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException or CryptographicException)
        {
            throw new CliException(ErrorCatalogue.CannotRead, failed, ("file", file), ("detail", failed.Message));
        }
    }

    // Write the key first. Otherwise a failed key write would leave a certificate that looks usable.
    private static void WritePair(string keyFile, IssuedCertificate made, string certificateFile)
    {
        if (File.Exists(certificateFile)) throw new CliException(ErrorCatalogue.FileExists, ("file", certificateFile));
        NewFile.Write(keyFile, made.KeyPem, NewFile.Secret);
        NewFile.Write(certificateFile, made.CertificatePem, NewFile.Public);
    }

    private static string CertificateNamesOf(IssuedCertificate made)
    {
        using var certificate = X509Certificate2.CreateFromPem(made.CertificatePem);
        return CertificateNames.Of(certificate)[0];   // An issued certificate always has a common name.
    }

    private static void Tell(CliHost host, bool json, string certificate, string key, IssuedCertificate made, string next) => host.Out.WriteLine(json
        ? JsonText.Object(writer =>
        {
            writer.WriteString("certificate", Path.GetFullPath(certificate));
            writer.WriteString("key", Path.GetFullPath(key));
            writer.WriteString("not_after", made.NotAfter);
            writer.WriteString("serial", made.SerialNumber);
        })
        : Escape.ForTerminal($"wrote {certificate} and {key} (mode 0600), valid until {Date(made.NotAfter)}. {next}"));

    private static void WriteTable(CliHost host, List<(string File, X509Certificate2 Certificate)> found)
    {
        var table = new Table("FILE", "NAMES", "FOR", "UNTIL", "DAYS");
        foreach (var (file, certificate) in found)
        {
            table.Row(new Span(Path.GetFileName(file)), new Span(string.Join(", ", CertificateNames.Of(certificate))), new Span(Use(certificate)),
                new Span(Date(certificate.NotAfter.ToUniversalTime())), new Span(DaysLeft(host, certificate).ToString(CultureInfo.InvariantCulture)));
        }
        table.ToScreen(host.Terminal).WriteTo(host.Out);
    }

    private static void WriteJson(CliHost host, List<(string File, X509Certificate2 Certificate)> found) =>
        host.Out.WriteLine(JsonText.Object(json => json.WriteObjects("certificates", found, each =>
        {
            json.WriteString("file", Path.GetFullPath(each.File));
            json.WriteArray("names", CertificateNames.Of(each.Certificate), json.WriteStringValue);
            json.WriteString("use", Use(each.Certificate));
            json.WriteString("not_after", each.Certificate.NotAfter.ToUniversalTime());
            json.WriteNumber("days_left", DaysLeft(host, each.Certificate));
            json.WriteString("serial", each.Certificate.SerialNumber.ToLowerInvariant());
        })));

    private static string Use(X509Certificate2 certificate)
    {
        if (certificate.Extensions.OfType<X509BasicConstraintsExtension>().Any(static each => each.CertificateAuthority)) return "authority";
        var purposes = certificate.Extensions.OfType<X509EnhancedKeyUsageExtension>().SelectMany(static each => each.EnhancedKeyUsages.Cast<Oid>()).Select(static each => each.Value);
        return purposes.Contains(TlsIdentity.ServerAuthentication) ? "node" : "client";
    }

    private static int DaysLeft(CliHost host, X509Certificate2 certificate) => (int)Math.Floor((certificate.NotAfter.ToUniversalTime() - host.Time.GetUtcNow().UtcDateTime).TotalDays);

    private static string Date(DateTime utc) => utc.ToString("yyyy-MM-dd HH:mm 'UTC'", CultureInfo.InvariantCulture);
}
