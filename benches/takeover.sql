-- The rows of a generated Mastodon, for takeover.py. It has created the tables, and set the variables members, private_key
-- and public_key. As in benches/community, accounts with low numbers have most followers, and new posts get most replies
-- and likes. For each member there are 10 remote accounts, 100 local and 300 remote posts, 160 likes and 40 follows.

CREATE TABLE schema_migrations AS SELECT '20260812154114' AS version;
CREATE FUNCTION members() RETURNS bigint IMMUTABLE RETURN :members;
CREATE FUNCTION posts() RETURNS bigint IMMUTABLE RETURN 400 * members();

-- A number from 0 to 1 that depends only on its arguments.
CREATE FUNCTION chance(n bigint, salt int) RETURNS float IMMUTABLE
    RETURN (hashint8extended(n, salt) & 4294967295)::float / 4294967296;
CREATE FUNCTION member(x float) RETURNS bigint IMMUTABLE RETURN 1 + floor(x * members());
CREATE FUNCTION remote(x float) RETURNS bigint IMMUTABLE RETURN members() + 1 + floor(x * 10 * members());

-- Posts are numbered over five years, and each fourth is local.
CREATE FUNCTION ms_of(n bigint) RETURNS bigint IMMUTABLE RETURN 1577836800000 + n * (157680000000 / posts());
CREATE FUNCTION date_of(n bigint) RETURNS timestamp IMMUTABLE RETURN 'epoch'::timestamp + ms_of(n) * interval '1 ms';
CREATE FUNCTION id_of(n bigint) RETURNS bigint IMMUTABLE RETURN ms_of(n) << 16;
CREATE FUNCTION author(n bigint) RETURNS bigint IMMUTABLE
    RETURN CASE WHEN n % 4 = 0 THEN member(chance(n, 1) ^ 2) ELSE remote(chance(n, 1) ^ 2) END;
CREATE FUNCTION local_before(n bigint, x float) RETURNS bigint IMMUTABLE
    RETURN greatest(4, (n - 1 - floor(x ^ 3 * 20000)::bigint) / 4 * 4);
-- 8 to 39 words of a vocabulary of 20,000.
CREATE FUNCTION words(n bigint) RETURNS text IMMUTABLE RETURN (
    SELECT string_agg('w' || to_hex(floor(chance(n * 64 + i, 2) ^ 3 * 20000)::int * 37), ' ')
    FROM generate_series(1, 8 + n % 64 / 2) i);

CREATE PROCEDURE add_posts(first bigint, last bigint) BEGIN ATOMIC
    -- A fifth of the local posts, and a hundredth of the remote ones, reply to a member.
    INSERT INTO statuses (id, account_id, created_at, text, visibility, language, uri, in_reply_to_id, in_reply_to_account_id)
    SELECT id_of(n), author(n), date_of(n),
           CASE WHEN n % 4 = 0 OR parent IS NOT NULL OR n % 40 = 1 THEN words(n) ELSE repeat(md5(n::text) || ' ', 4) END,
           CASE WHEN chance(n, 3) < 0.03 THEN 2 ELSE 0 END, 'en',
           CASE WHEN n % 4 > 0 THEN format('https://s%s.example/posts/%s', author(n) % 1000, n) END,
           id_of(parent), author(parent)
    FROM generate_series(first, last) n,
         LATERAL (SELECT CASE WHEN n > 4 AND chance(n, 4) < CASE WHEN n % 4 = 0 THEN 0.2 ELSE 0.01 END
                              THEN local_before(n, chance(n, 5)) END AS parent) p;
    INSERT INTO mentions (id, status_id, account_id, silent)
    SELECT id, id, in_reply_to_account_id, false FROM statuses WHERE id >= id_of(first) AND in_reply_to_id IS NOT NULL;
    -- A hundredth of the local posts has a picture, which is two files.
    INSERT INTO media_attachments (id, status_id, type, file_file_name, file_content_type)
    SELECT id_of(n), id_of(n), 0, 'a.png', 'image/png' FROM generate_series(first, last) n WHERE n % 400 = 0;
END;

-- Of 100 likes, 57 are between members, 40 come from other servers, and 3 go there.
CREATE PROCEDURE add_likes(first bigint, last bigint) BEGIN ATOMIC
    INSERT INTO favourites (id, account_id, status_id, created_at)
    SELECT n, CASE WHEN n % 100 < 60 THEN member(chance(n, 6)) ELSE remote(chance(n, 6)) END,
           id_of(CASE WHEN n % 100 < 3 THEN at / 40 * 40 - 39 ELSE local_before(at, chance(n, 7)) END), date_of(at)
    FROM generate_series(first, last) n, LATERAL (SELECT 40 + n * 5 / 2 AS at) p
    ON CONFLICT DO NOTHING;
END;

-- A third each are between members, to other servers, and from there.
CREATE PROCEDURE add_follows(first bigint, last bigint) BEGIN ATOMIC
    INSERT INTO follows (id, account_id, target_account_id, created_at, uri)
    SELECT n, follower, followed, date_of(n * 10),
           format('https://%s.example/follows/%s', CASE WHEN n % 3 = 2 THEN 's' || follower % 1000 ELSE 'bench' END, n)
    FROM generate_series(first, last) n, LATERAL (SELECT
        CASE WHEN n % 3 = 2 THEN remote(chance(n, 8)) ELSE member(chance(n, 8)) END AS follower,
        CASE WHEN n % 3 = 1 THEN remote(chance(n, 9) ^ 2) ELSE member(chance(n, 9) ^ 2) END AS followed) p
    WHERE follower <> followed ON CONFLICT DO NOTHING;
END;

-- How much likelier than average a row of this date changes. Unless that is even, nine of ten changes are in the newest 2 %.
CREATE FUNCTION weight(at timestamp, is_even boolean) RETURNS float IMMUTABLE
    RETURN CASE WHEN is_even THEN 1 WHEN at > date_of(posts() * 49 / 50) THEN 45 ELSE 0.1 END;

-- Changes 1 % of the posts, likes, follows and profiles.
CREATE PROCEDURE change(is_even boolean) BEGIN ATOMIC
    DELETE FROM statuses WHERE chance(id, 11) < 0.003 * weight(created_at, is_even);
    DELETE FROM favourites f
    WHERE chance(id, 10) < 0.002 * weight(created_at, is_even) OR NOT EXISTS (SELECT FROM statuses WHERE id = f.status_id);
    DELETE FROM follows WHERE chance(id, 10) < 0.005 * weight(created_at, is_even);
    INSERT INTO status_edits (id, status_id, text, created_at)
    SELECT id + version, id, text, created_at FROM statuses, generate_series(0, 1) version
    WHERE chance(id, 12) < 0.002 * weight(created_at, is_even) AND uri IS NULL;
    UPDATE statuses SET text = text || ' edited', edited_at = created_at + interval '1 hour'
    WHERE chance(id, 12) < 0.002 * weight(created_at, is_even);
    UPDATE accounts SET display_name = 'Renamed' WHERE chance(id, 13) < 0.01;
END;

INSERT INTO accounts (id, username, private_key) VALUES (-99, 'mastodon.internal', :'private_key');
INSERT INTO accounts (id, username, display_name, note, private_key, locked)
SELECT n, 'member' || n, 'Member ' || n, words(n), :'private_key', n % 10 = 0 FROM generate_series(1, members()) n;
INSERT INTO accounts (id, username, domain, display_name, note, public_key, uri, inbox_url)
SELECT n, 'user' || n, host, 'User ' || n, words(n), :'public_key', uri, uri || '/inbox'
FROM generate_series(members() + 1, 11 * members()) n, format('s%s.example', n % 1000) host,
     format('https://%s/users/%s', host, n) uri;

INSERT INTO user_roles (id, name, permissions) VALUES (1, 'Owner', 1);
INSERT INTO users (id, account_id, email, approved, confirmed_at, encrypted_password, role_id)
SELECT n, n, format('member%s@mail.example', n), true, date_of(0), '$2a$10$' || repeat('u', 53), CASE WHEN n = 1 THEN 1 END
FROM generate_series(1, members()) n;
INSERT INTO oauth_applications (id, name, uid, secret, scopes) VALUES (1, 'App', 'uid', 'secret', 'read write');
INSERT INTO oauth_access_tokens (id, resource_owner_id, application_id, scopes, token)
SELECT n, n, 1, 'read write', 'token' || n FROM generate_series(1, members()) n;
INSERT INTO notifications (id, account_id, created_at)
SELECT n, 1 + n % members(), date_of(posts() - 10 * members() + n) FROM generate_series(1, 10 * members()) n;

-- Mastodon has these indexes too. Each table has its primary key already.
CREATE UNIQUE INDEX ON favourites (account_id, status_id);
CREATE UNIQUE INDEX ON follows (account_id, target_account_id);
CALL add_posts(1, posts());
CALL add_likes(1, 160 * members());
CALL add_follows(1, 40 * members());
CREATE INDEX ON statuses (account_id, id);
CREATE INDEX ON statuses (in_reply_to_account_id) WHERE in_reply_to_account_id IS NOT NULL;
CREATE INDEX ON statuses (reblog_of_id, account_id);
CREATE INDEX ON favourites (status_id);
CREATE INDEX ON follows (target_account_id);
CREATE INDEX ON mentions (status_id);
CREATE INDEX ON media_attachments (status_id);
CREATE INDEX ON status_edits (status_id);
CREATE INDEX ON notifications (account_id, id);
CREATE INDEX ON users (account_id);
VACUUM ANALYZE;
