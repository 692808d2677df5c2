//! The files in `tests/formats` record what released versions wrote, so they are read-only history.
//!
//! A test that disagrees with one of them has found a compatibility break: fix the code, not the file. A new format gets
//! a new file, and a row here with the output of `sha256sum`.

use std::path::Path;

use data_encoding::HEXLOWER;
use ring::digest::{SHA256, digest};

/// The name and SHA-256 of each recorded file.
const FROZEN: &[(&str, &str)] = &[
    ("backup-1.txt", "4374a8054ee076e1a20648ecdd7af6474c5be83bab03c28b1d9a5a70956ed423"),
    ("backup-2.txt", "b9d1bd14148eb1e0204bcdd26d2e4617c293d2c1c357acd10b38d8fc974e3bba"),
    ("settings-10.txt", "b507273922e871037d3f728b05b1d9e4bca80a4d14b8f733d9677caf1337b9ee"),
    ("destination-1.txt", "0889bb958b8b4d4a0edc73dc44fe94b7c7b98617b97e791cb7cacbb947bd56c0"),
    ("export-3.txt", "4b6633eff304e6cec51cd5cedf32cc244914e6962cd9b9ea1d084e838317add5"),
    ("export-4.txt", "f01aac9a5b2db12c020d1890b8538b1f3c0998224cab91a9488186b6ac6b91bd"),
    ("disk-1.txt", "af909163df0a0a7d5cd4c39f59b36c8af140e76e847b3bc77693bd3b449d9679"),
    ("wire-10-social.txt", "33191442a61ec2731ba104560dd0cb0baf53b70817d6f8ea4b49daca091fdec4"),
    ("wire-1.txt", "00702df476a8b74f1687c6179095a4a79fe6c5dfd08385ac8a39a776c617d9d6"),
    ("wire-4.txt", "de105298e76b69b42f1db73d61984d7a28ccc08019666e127126eee76b43cfb7"),
    ("early-disk-retired.txt", "1c20c1c889b5cf074dfd822674a1d5df6c61df59a7e35b5966512c30cec763c9"),
    ("early-disk-trimmed.txt", "fdfd85d22b0c82f1724da3ee5a7074108a2ae56906e917f7bff70bbe8d45d945"),
    ("early-disk.txt", "334408d1add5b49ab1b795cf429b3a7bd351fb5e0c1cee2add01e6643a727444"),
    ("host-262ff237.txt", "2bb473d340c6dc8b283fea54d2bb179050fd215eaa83a7d3ca7a79029a766973"),
    ("host-2f6f3f83.txt", "74f2b2a3d32738c5988d9cda8a7a7d9a064070656cb01f1f6f5ae8eb66a6478d"),
    ("host-version-4.txt", "78ac2ec96c22c6b3aab97b8a640e322354d6ad22012dde18b55f87facdf610ba"),
    ("wire-5.txt", "db568a538b73060020eea407cf737c2158957ae3c5c229bee78f92a6da087f85"),
    ("host-version-5.txt", "b41742edd85e3a75010595e2972cf394cd50fb1fecc0d1551fe74f9ccc2dd8ac"),
    ("wire-6.txt", "062649cc075fe4ba07523d0086125d9152c6ae65deb3e66d38ab52a7b6ced8e4"),
    ("host-version-6.txt", "dae1653ec5298afecbfe3ad252eee42b4584344d700762410342c3b08446b2a4"),
    ("wire-7.txt", "208717a1757bbb6be41fede01b4294b78b5185afb1dfaf70e17e353874578e8a"),
    ("host-version-7.txt", "d4add24d5b89d76b3d01528660822c89beaa654d18e1fae170a6feea2248e023"),
    ("wire-8.txt", "6e39159c5b468b3b0abf44caf37cb0fc9592ec6c8ce741fc8652ff7861fc5855"),
    ("host-version-8.txt", "bf9d8c1a726bdbef13346b9f34136a9ee032512528c55b27dcba7119376fc1d6"),
    ("disk-2.txt", "23c99e9a5f4a3edd68e250ec06e6cc01aa884d8a28b0cb0e39dc11d5a59f5207"),
    ("host-c640e3dc.txt", "3e6bcb243ccb4f18fe93ccd3070bfc3e3d12e6af48dcbef80d3442fa81bb0a6d"),
    ("wire-9.txt", "91556fb58fc982ae4ebd0919ecdc04b4989223ac6f21607d94b82c1016efc15d"),
    ("host-version-9.txt", "9e059fee2695e8d2c54b328a7de2c4be43da5a32088d9b164c8906e40c38ee38"),
    ("wire-10.txt", "76df0f7b22cfec77f2487781673a0d772906dda2336c4d773fc075d2e3f34203"),
    ("wire-10-alerts.txt", "9addc8dd7294c93bcdf0e9de45d846d49fe24cf098d504619ecd940f0ec8ec93"),
    ("host-version-10.txt", "1a28377dcc15a86bc31179ee32b504c648f9914393be32baca11c84f4a902d48"),
    ("wire-11.txt", "eb866c82b488117a109c9d48f592bd8fa82d034da4a6652c5f6682483350649c"),
    ("disk-11.txt", "50bc4cfd80a2490dde8e0fa4edcb903acac125e12022c9fef6a787f4e4f87a5b"),
    ("host-version-11.txt", "7540783f31b54cacc918b9dd60798c6be461316cc001cdbdd4f10bb4a8a774e1"),
    ("wire-12.txt", "0d0a7649e1bf1ed68f3c54ebe4f9f32cdd848c40821a824dc54e8d3dbd973de5"),
    ("disk-12.txt", "42fc7352e4f9d165ff0474c8d174544c74a1e59f8e51012dfbeb33f6cd25340e"),
    ("host-version-12.txt", "2f9b62cf96960db867f0460ed36feb71f82d6604edbb072cfc48e6de6a1334e9"),
    ("host-4bb57866.txt", "a0bb45e212ac0fb40fa5fdd302b4de9168cb772727246135afc07840aaff0492"),
    ("wire-13.txt", "691d37568e8e6619bf2ff319450a6bc3900db8c832f60021c783b19cc6f35a9b"),
    ("wire-13-federation.txt", "dffd523665acb9c16fa418cc126383dc32c9b417f611b2548b5a9c9393ea5370"),
    ("disk-3.txt", "7bf7000d99f330b21d4466d55ee7370a7f2fb81d2636a76b93973c29c4905166"),
    ("wire-13-reports.txt", "07528e9311325ffc8a73a22b02484a4b948ff23a3c32d9599a0e8ca15fb25cc3"),
    ("wire-13-inbox.txt", "04d72aab50fdb667c6916227c3500c344f881b5fbda336d278124c8445004e00"),
    ("host-version-13.txt", "74cc487a5a47d02d7644d33daad0beafda15ee603742d4a53ba9d8c4439bcd16"),
    ("host-2a59f548.txt", "0fe8b84626d49290256f49fa642fd43e47f7a6be45cc98842d87739ad893ffb9"),
    ("wire-14.txt", "3a516e9abcb1f62ee5c9f4db615cab159488b3e27efd9f6b28a19fe27be41250"),
    ("wire-14-inbox.txt", "001ba9303b0b9b145f9d30098caf3e67c9efa00041b5633b541b22d2f788993d"),
    ("wire-14-delivery.txt", "805a3da69fcb5c4ec19988b92ffdf795a611d11f89e14ed63a3d5ee3bc120c38"),
    ("wire-14-standing.txt", "291ea9284e6ca070e16d8296da5aca01de92a022beb8d49b12c72d7b1eca8589"),
    ("wire-14-entrance.txt", "52f1063d39ce37ae21e851ecb3e0b9948fa62939dc5e19416d1c09226de1bb24"),
    ("wire-14-bulk.txt", "97bbe1ace5a533c526f5a9ee3d6f05272e045eced41350eee9cafb4d0e57f7ad"),
    ("wire-14-notices.txt", "b7f38bc8d9a3274c22c88f5ba1aa0a342a7b2d172accb0a0dd62e4fd550a6df8"),
    ("wire-14-waves.txt", "5f8cb798e1071fa6ebaee4766741022f3bf37daedf73554a2187827c9f55f60b"),
    ("host-version-14.txt", "5927d62208f01504da14448702987fb686d9c5634d25b82b5afb26deec083ba5"),
    ("wire-15.txt", "3929b32da082b1d9db36af679b2e2435b271fbb3fffd2fcbf559ef5156b23af0"),
    ("host-version-15.txt", "955f4818be49399cea001e4b43b3a3e42ac976177c5d0e41b57f7314fea2ef3e"),
    ("host-822c9c7a.txt", "8125691a9a630af2fbe0026d7f06389c997cab757a05b9fdfd01df9a475391c7"),
    ("site-2a59f548.txt", "df479bfebacbad81be031aa594c63e76e1752ac5c8c5ce0af3578bad3df3478f"),
    ("site-822c9c7a.txt", "dc1f90e6e6f5aad93e3ee492680b46a7785f60efd3bd9daa0c38682e03b9ac85"),
    ("responses-2a59f548.txt", "ed83029af9742cbdb1d525f970d5fde057e3420a2dafabd20916f6d7dfebd918"),
    ("host-83fa67d8.txt", "ba90b551943bf324b0fd149b8fc82f211abad74cbd4a4620658b880ca1985048"),
    ("site-83fa67d8.txt", "0b76f8b01863d37bccbc6f74bef937567f77530bfc287309391f7f37fcaa9d4c"),
    ("responses-83fa67d8.txt", "885b92a26eff742cf4c5897b811c33bf41277273baccc3bf044d545c07d0d22a"),
    ("site-822c9c7a-decisions.txt", "0e32e99691fb203fa6f15aef43c3e133f766282fd5f3e9e6216c186fe8340413"),
    ("responses-822c9c7a.txt", "f736071d9fb5221ceae175925ce8b9fa22a0f94e1d7300543eb0f3bd4ae9ad85"),
    ("wire-15-deletion.txt", "ba54b682949d757ec2948e96673273b0563b56bbb6b16dcd822169926b759bc1"),
    ("wire-15-absence.txt", "ff84f7bf9761e6c9dade5504ced4c9a48e701eeea5b47e8a1aba4ede63158455"),
    ("wire-15-moderation.txt", "eb0dfa8ec9ad33a4f2c52a22f1e573f74e8c8cca49ca7aaa8146a7005d44c00d"),
    ("wire-15-reads.txt", "5e3f05dc8d344344dce5a443db4c036114dbfb1e47a3150aa1315db2b407d155"),
    ("wire-15-languages.txt", "1a7cd1facbcd20089f5fbc06806541a521e257676d86e544cb2ecdf8761c20b0"),
    ("wire-16-calls.txt", "c79eb9bef3f592c7c6fc1d0c9727d4b5bc81b0556b63cbcccd37fa916bed3cdb"),
    ("wire-16-federation.txt", "7f4d2391b94b35814e112374cdf1050f78af6d782078a094bbdfb6dfa56468f8"),
    ("wire-16-texts.txt", "6a516b075f474c72d4d071cc01c79d52c24cb2b2ccdff40c8d582232fcc55219"),
    ("host-version-16.txt", "517aadc2a750649f5520224f2ff0ab578741d229501bb9bbee35d037c65e28fe"),
    ("host-8beed278.txt", "03846bdb268372f21d6c4ea1988bbcd8edc52cfd65adf01bf64e4fc79ada66bc"),
    ("site-8beed278.txt", "4a450e2c1fbb23d1c9bc3f55eb5d4af39ee7e13784177bb340fada6de8ff5344"),
    ("responses-8beed278.txt", "fffe43109c6b312edfcad28b027e854c6ee183fdbb74a5933d94ddaf1112375d"),
    ("wire-17-acts.txt", "9b984916b53358532c32d1d96e2697ee7032652420f72c6c3c857604097c2be9"),
    ("host-version-17.txt", "3deb3c26997fe9080b2a5438b1a3aca72dba69fff8272b079b0d197db99f58ba"),
    ("wire-17-loops.txt", "169fc71ee8121c0da92f2feb8a798bc5f09509a4ca529aeb072df6f2b9b09d18"),
    ("wire-17-takeover.txt", "22776702cb4f54fe4aae75a2666bc06c67110501611b06b23b555b57383cf123"),
    ("wire-17-formats.txt", "ea12232252be48f43cec13b93755f411c811df7dbac42568c638a11d56c267e8"),
    ("wire-17-passes.txt", "a00468e0113bed86b4179fea3e803a3b9b96c1af71f897302da95c42762c1a22"),
    ("export-5.txt", "706c075dab32b1f5542557b49c30ed30fa0b96bbec566734842a29c33aed954a"),
    ("host-0217f2c2-audiences.txt", "76ec1eee6f1fd6dcb41f68bf6e38d54566f4fe9c02555b51ff1f6624e2937999"),
    ("host-0217f2c2.txt", "77c236c5c0d19048987ea681c9ea36b33f63d20ed57005530aaf99d879132584"),
    ("responses-0217f2c2.txt", "3a850a248a770d24ae41c2d8662ab7c90d62faf3df63c4f54f9ed9b8f35adf88"),
    ("site-0217f2c2.txt", "e107dd5bfe2aaf08c4bb53ce246de6902a42a905dd8bc06ebc2a9097d7df07c3"),
    ("export-6.txt", "35a05bc00d3a0ffd8ca42966fb7317724a20b36d61aa309ade5402a0770197eb"),
    ("wire-18-audiences.txt", "ba21b2bbf9066b6feff46a52c91b3772d0502765123a1fe736af6268723dcd58"),
    ("wire-18-endings.txt", "fb388f76a5128d75f64922f771802dd1ddba765237b65d658aa4222517308282"),
    ("host-version-18.txt", "dc58db71bf4c06b8a30d3298654eb57f93af2483970e52fef9b83ef8e117f163"),
    ("wire-18-kinds.txt", "54e562222b1e808882797473f3ab178e7dca6263b3dcff213260bedd07cd4cf4"),
    ("wire-18-organisation.txt", "70866f0ae90ad84632d4e493a7ec50933c06008ba7d39fc6d17a5be5e207971d"),
    ("wire-18-outcomes.txt", "7bbcffc392853f26ce88111528d102c7403f4ff4764025f63d2d4b69d06caa37"),
    ("hosts-version-9-apart.txt", "37d07105c9b2db3f6ea34fd305d6f057a3c1893c4933bbded559670b5e174dd5"),
    ("host-262ff237-continued.txt", "3c13f7720d30d824588f065eea933187d83290966bf6145b5b1cdfe8c221eddf"),
];

#[test]
fn recorded_files_never_change() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/formats");
    for (name, pinned) in FROZEN {
        let bytes = std::fs::read(folder.join(name)).unwrap_or_else(|error| panic!("{name} is missing: {error}"));
        let found = HEXLOWER.encode(digest(&SHA256, &bytes).as_ref());
        assert_eq!(found, *pinned, "{name} has changed: restore it, and record the new format in a new file");
    }
    for file in std::fs::read_dir(folder).unwrap() {
        let name = file.unwrap().file_name();
        assert!(FROZEN.iter().any(|(pinned, _)| name == *pinned), "pin the hash of {name:?} in {}", file!());
    }
}
