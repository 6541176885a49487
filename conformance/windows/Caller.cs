// A .NET application of the key storage provider. It reads a JSON array with a command, a key name and
// further arguments from each line, and prints the result or the exception's HRESULT as JSON.

using System;
using System.Collections.Concurrent;
using System.Linq;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using System.Threading;

var provider = new CngProvider("Strongroom Key Storage Provider");
var message = "message"u8.ToArray();
var signatures = new int[8];
var failures = new ConcurrentDictionary<uint, bool>();

while (Console.ReadLine() is string line)
{
    Console.WriteLine(JsonSerializer.Serialize(Try(() => Run(JsonSerializer.Deserialize<string[]>(line)))));
}

// Uses a new thread, because under Wine 8 the second exception of a .NET thread overflows its stack.
static object Try(Func<object> work)
{
    object result = null;
    var thread = new Thread(() =>
    {
        try
        {
            result = work();
        }
        catch (CryptographicException error)
        {
            result = (uint)error.HResult;
        }
    }) { IsBackground = true };
    thread.Start();
    thread.Join();
    return result;
}

object Run(string[] words)
{
    switch (words)
    {
        case ["exists", var name]:
            return CngKey.Exists(name, provider);
        case ["create", var name, var algorithm, var bits]:
            var parameters = new CngKeyCreationParameters
            {
                Provider = provider,
                ExportPolicy = CngExportPolicies.None,
                KeyUsage = CngKeyUsages.Signing,
                KeyCreationOptions = CngKeyCreationOptions.OverwriteExistingKey | CngKeyCreationOptions.MachineKey,
                Parameters = { new("Length", BitConverter.GetBytes(int.Parse(bits)), CngPropertyOptions.None) },
            };
            using (var created = CngKey.Create(new(algorithm), name, parameters))
            {
                return new object[] { created.KeyName, created.Algorithm.Algorithm, created.KeySize };
            }
        case ["progress"]:
            return new { signatures, failures = failures.Keys };
    }
    using var key = CngKey.Open(words[1], provider);
    using var signer = Signer(key);
    switch (words[0], words[2..])
    {
        case ("public", []):
            return signer.ExportSubjectPublicKeyInfo();
        case ("private", []):
            return signer.ExportPkcs8PrivateKey();
        case ("private", [var format]):
            return key.Export(new(format));
        case ("usage", []):
            return key.KeyUsage.ToString();
        case ("decrypt", []):
            return ((RSA)signer).Decrypt(new byte[key.KeySize / 8], RSAEncryptionPadding.OaepSHA256);
        case ("sign", [var hash, var padding]):
            return Sign(signer, hash, padding);
        case ("verify", [var hash, var padding, var signature]):
            return Verify(signer, hash, padding, Convert.FromBase64String(signature));
        case ("request", [var hash, var padding]):
            var request = signer is RSA rsa
                ? new CertificateRequest("CN=Example", rsa, new(hash), Padding(padding))
                : new CertificateRequest("CN=Example", (ECDsa)signer, new(hash));
            return request.CreateSigningRequestPem();
        case ("threads", []):
            var shared = Signer(key);
            foreach (var index in Enumerable.Range(0, signatures.Length))
            {
                new Thread(() => KeepSigning(shared, index)) { IsBackground = true }.Start();
            }
            return true;
        case ("delete", []):
            key.Delete();
            return true;
        default:
            throw new ArgumentException("unknown command");
    }
}

void KeepSigning(AsymmetricAlgorithm signer, int index)
{
    while (true)
    {
        var status = (uint)Try(() =>
        {
            while (Verify(signer, "SHA256", "pss", Sign(signer, "SHA256", "pss")))
            {
                Interlocked.Increment(ref signatures[index]);
            }
            throw new InvalidOperationException("a signature is not valid");
        });
        failures[status] = true;
        Thread.Sleep(50);
    }
}

byte[] Sign(AsymmetricAlgorithm signer, string hash, string padding) => signer is RSA rsa
    ? rsa.SignData(message, new(hash), Padding(padding))
    : ((ECDsa)signer).SignData(message, new(hash), DSASignatureFormat.Rfc3279DerSequence);

bool Verify(AsymmetricAlgorithm signer, string hash, string padding, byte[] signature) => signer is RSA rsa
    ? rsa.VerifyData(message, signature, new(hash), Padding(padding))
    : ((ECDsa)signer).VerifyData(message, signature, new(hash), DSASignatureFormat.Rfc3279DerSequence);

static AsymmetricAlgorithm Signer(CngKey key) =>
    key.AlgorithmGroup == CngAlgorithmGroup.Rsa ? new RSACng(key) : new ECDsaCng(key);

static RSASignaturePadding Padding(string name) => name == "pss" ? RSASignaturePadding.Pss : RSASignaturePadding.Pkcs1;
