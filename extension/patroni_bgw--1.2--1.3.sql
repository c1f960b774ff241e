/* extension/patroni_bgw--1.2--1.3.sql */

-- complain if the script is sourced in psql, rather than by ALTER EXTENSION
\echo Use "ALTER EXTENSION patroni_bgw UPDATE TO '1.3'" to load this file. \quit

-- A function with the symbol patroni_command executes the command of its own name:
-- see src/backend/sql_command.c.

-- Backups ---------------------------------------------------------------------

-- Passwords -------------------------------------------------------------------

-- Major upgrades --------------------------------------------------------------
